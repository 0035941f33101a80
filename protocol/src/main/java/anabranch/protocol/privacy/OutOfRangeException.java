// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;

/**
 * A value does not fit the range of a masked or encrypted round.
 *
 * <p>The message is forwarded to the job, which must not see an update. It therefore names the
 * tensor and the allowed range, but not the value.
 */
public final class OutOfRangeException extends IllegalArgumentException {

  /** The setting that bounds parameters. */
  public static final String PARAMETERS = "model.max-exponent.parameters";

  /** The setting that bounds buffers. */
  public static final String BUFFERS = "model.max-exponent.buffers";

  private static final long serialVersionUID = 1;

  private static final int LARGEST_EXPONENT_IN_DIGITS = 20;

  private final double found;

  /**
   * @param tensor as {@link #tensorAt} names it
   * @param quantity what is out of range: "value" or "change"
   * @param found that value or change
   * @param maxExponent the range is ±2^maxExponent
   * @param remedy what the operator can do
   */
  public OutOfRangeException(
      String tensor, String quantity, double found, int maxExponent, String remedy) {
    super(
        "%s has a %s outside ±2^%d%s: %s"
            .formatted(tensor, quantity, maxExponent, inDigits(maxExponent), remedy));
    this.found = found;
  }

  /** The message with the value that did not fit, for the site's own log. */
  public String withValue() {
    return getMessage() + " (found " + (float) found + ")";
  }

  private static String inDigits(int exponent) {
    return exponent > 0 && exponent <= LARGEST_EXPONENT_IN_DIGITS
        ? " (±" + (1 << exponent) + ")"
        : "";
  }

  /** Names the tensor that holds an element of a segment, for a message. */
  public static String tensorAt(ModelManifest manifest, Segment segment, int element) {
    return "tensor '" + manifest.tensorAt(segment, element).name() + "'";
  }

  /** The remedy for an encrypted model, whose ranges are fixed when it is created. */
  public static String recreateWith(String setting) {
    return "create the encrypted model with a larger " + setting;
  }
}
