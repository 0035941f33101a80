// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Sparsification.Index;
import java.util.function.Function;

/**
 * The state of {@link DownlinkFeedback#DAMPED} for one segment. It follows from the segment's steps
 * alone, so versions do not depend on restarts or parallelism.
 */
public record DampedFeedback(Overshoot overshoot, ResidualLimit limit) {

  /** Before the first step. */
  public static final DampedFeedback INITIAL =
      new DampedFeedback(Overshoot.UNKNOWN, ResidualLimit.NONE);

  /** Whether an encoding leaves out more than a float's rounding, and so can delay a step. */
  public static boolean isNeededFor(EncodingSettings encoding) {
    return encoding.sparsification().index() != Index.DENSE
        || encoding.quantization().value() == Value.AFFINE
        || BoundedError.of(encoding).isPresent();
  }

  /**
   * Observes the step of a round.
   *
   * @param residual before the step, null for none
   */
  public DampedFeedback afterStep(float[] step, float[] residual) {
    return new DampedFeedback(
        overshoot.afterStep(step), limit.afterStep(norm(step, null), norm(residual, null)));
  }

  /**
   * Adds what is kept of the residual to the step that was just observed.
   *
   * @param residual null for none
   * @return {@code step}, changed in place and saturated at the largest float32
   */
  public float[] addResidual(float[] step, float[] residual) {
    // A residual that grew holds repeated requests. Published at once, they would overshoot.
    double kept = limit.tightened() ? 0 : 1 - overshoot.decay() * repetition(step, residual);
    for (int i = 0; residual != null && i < step.length; i++) {
      float sum = (float) (step[i] + kept * residual[i]);
      step[i] = Float.isInfinite(sum) ? Math.copySign(Float.MAX_VALUE, sum) : sum;
    }
    return step;
  }

  /**
   * Encodes a change with the preset. While the residual is above its limit, doubles the share of
   * elements, and in the end sends the change exactly.
   *
   * <p>A random subset is never scaled: 1/p times the step would overshoot, and the residual
   * delivers the other elements anyway.
   *
   * @param elements those that may be published, null for all
   */
  public DownlinkEncoder.Step encode(
      EncodingSettings preset,
      int[] elements,
      Function<EncodingSettings, DownlinkEncoder.Step> encoder) {
    Sparsification sparse = preset.sparsification();
    for (double share = sparse.fraction(); ; share = Math.min(1, 2 * share)) {
      DownlinkEncoder.Step step =
          encoder.apply(
              preset.with(
                  new Sparsification(
                      sparse.index(),
                      sparse.selection(),
                      share,
                      sparse.group(),
                      sparse.allocation(),
                      false)));
      if (norm(step.residual(), elements) <= limit.norm()) {
        return step;
      }
      if (share == 1) {
        return encoder.apply(EncodingSettings.DENSE_F32);
      }
    }
  }

  /**
   * Observes a published delta.
   *
   * @param change what was to be published
   * @param residual what remains of it, null for nothing
   */
  public DampedFeedback afterDelta(float[] change, float[] residual) {
    return new DampedFeedback(overshoot.afterDelta(change, residual), limit.afterDelta());
  }

  /**
   * How far a step repeats the residual: their cosine, at least 0. Noisy steps also undo part of
   * each delta, but their residual holds no repeated requests, and dropping it costs accuracy.
   */
  private static double repetition(float[] step, float[] residual) {
    double product = 0;
    for (int i = 0; residual != null && i < step.length; i++) {
      product += (double) step[i] * residual[i];
    }
    return product > 0 ? Math.min(1, product / (norm(step, null) * norm(residual, null))) : 0;
  }

  private static double norm(float[] values, int[] elements) {
    int count = values == null ? 0 : elements == null ? values.length : elements.length;
    double squares = 0;
    for (int i = 0; i < count; i++) {
      double value = values[elements == null ? i : elements[i]];
      squares += value * value;
    }
    return Math.sqrt(squares);
  }
}
