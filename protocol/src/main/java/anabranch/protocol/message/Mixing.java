// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

/**
 * How far the updates of a round move the model, with m for their mean and w for the model: changes
 * lead to {@code w + reach · m}, and values that are sent in place of changes to {@code kept · w +
 * reach · m}.
 *
 * @param reach 1 if the model moves by the mean
 * @param kept 0 if values are replaced by the mean
 * @param recalled where clients send only what is new: share of m of the round before that is part
 *     of m again; otherwise 0
 * @param damped whether a block that only some have trained moves {@linkplain #ofBlock less}
 */
public record Mixing(double reach, double kept, double recalled, boolean damped) {

  /** The model moves by the mean. */
  public static final Mixing MEAN = new Mixing(1, 0, 0);

  public Mixing(double reach, double kept, double recalled) {
    this(reach, kept, recalled, false);
  }

  public Mixing withDamping(boolean wanted) {
    return new Mixing(reach, kept, recalled, wanted);
  }

  /**
   * The same of one block. The deviation of a mean grows as one over the root of its weight, so a
   * damped block swings no more than one that all have trained.
   *
   * @param share of the round's weight that has trained it, 0 to 1
   */
  public Mixing ofBlock(double share) {
    double root = StrictMath.sqrt(share);
    return damped && share < 1 ? new Mixing(root * reach, 1 - root * (1 - kept), recalled) : this;
  }

  /** The same of buffers, whose values are always sent, and count alike however old they are. */
  public Mixing ofBuffers() {
    return new Mixing(1 - kept, kept, 0);
  }
}
