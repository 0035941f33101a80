// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.OutOfRangeException;
import anabranch.protocol.privacy.Positions;

/**
 * Quantizes a segment to one integer per value, before it is masked or encrypted. Masked rounds use
 * this encoding where they have no wide one.
 *
 * @param weight of the site's update
 */
record SingleWords(Plan plan, ModelManifest manifest, long weight) {

  /** With fewer integers on each side of zero, rounding is stochastic so that it is unbiased. */
  private static final long FINE = 1 << 10;

  /**
   * @throws OutOfRangeException if a value is outside the range of the plan's grid
   */
  long[] forMasking(Segment segment, float[] values, long roundingSeed) {
    BlockGrid grid = gridOf(plan, segment);
    double factor = Math.scalb((double) weight, -grid.unitExponent());
    double bound = Math.scalb(1.0, grid.maxExponent());
    Noise noise = plan.training().noise();
    boolean staysClipped = noise != null && noise.by() == Noise.By.JOB;
    boolean fine = new Masks(plan.protection().bits()).bound(plan.cohort().size()) >= FINE;
    long[] numbers = new long[values.length];
    for (int i = 0; i < numbers.length; i++) {
      // The job's noise would not hide a skipped round, and clamping only shortens the update.
      double value = staysClipped ? Math.max(-bound, Math.min(bound, values[i])) : values[i];
      if (!(Math.abs(value) <= bound)) {
        throw outsideGrid(segment, i, values[i], grid.maxExponent());
      }
      double units = factor * value;
      numbers[i] =
          (long)
              (staysClipped
                  ? units
                  : fine
                      ? Math.rint(units)
                      : Math.floor(units + SplitMix64.doubleAt(roundingSeed, i)));
    }
    return numbers;
  }

  /**
   * @throws OutOfRangeException if a value is outside ±2^maxExponent
   */
  void requireRange(Segment segment, float[] values, int maxExponent) {
    double bound = Math.scalb(1.0, maxExponent);
    for (int i = 0; i < values.length; i++) {
      if (!(Math.abs(values[i]) <= bound)) {
        throw outsideGrid(segment, i, values[i], maxExponent);
      }
    }
  }

  static BlockGrid gridOf(Plan plan, Segment segment) {
    return plan.grids().stream()
        .filter(each -> each.block() == segment.block())
        .findFirst()
        .orElseThrow();
  }

  private OutOfRangeException outsideGrid(
      Segment segment, int position, float found, int maxExponent) {
    if (segment.role() == Role.BUFFER) {
      return new OutOfRangeException(
          OutOfRangeException.tensorAt(manifest, segment, position),
          "value",
          found,
          maxExponent,
          "upgrade the job, all sites and all unmasking servers, or raise "
              + OutOfRangeException.BUFFERS);
    }
    String tensor;
    if (plan.encoding().transformation().code(plan.seed()) instanceof TransformCode.Plain) {
      int[] elements = Positions.of(manifest, segment, plan.encoding(), plan.seed()).elements();
      tensor = OutOfRangeException.tensorAt(manifest, segment, elements[position]);
    } else {
      // A transform mixes the tensors of a segment.
      tensor = "the segment that starts with " + OutOfRangeException.tensorAt(manifest, segment, 0);
    }
    return new OutOfRangeException(
        tensor, "change", found, maxExponent, "raise " + OutOfRangeException.PARAMETERS);
  }

  /**
   * The job can only add, so buffers are sent as changes too. If every site's result is within the
   * model's range, so is their weighted mean.
   *
   * @param values changes of parameters, or values of buffers
   * @param received the segment's values in the version that the site trained on
   * @throws OutOfRangeException if the update could move the model out of its range
   */
  long[] forEncryption(Segment segment, float[] values, float[] received) {
    Encryption encryption = manifest.encryption();
    boolean buffer = segment.role() == Role.BUFFER;
    double share = (double) weight / plan.protection().totalWeight();
    double factor = Math.scalb(share, -encryption.unitExponent());
    // The margin is for the rounding of all sites.
    double bound =
        Math.scalb(
            (double) (1L << Encryption.VALUE_BITS) - plan.cohort().size(),
            encryption.unitExponent());
    long[] numbers = new long[values.length];
    for (int i = 0; i < numbers.length; i++) {
      float change = buffer ? values[i] - received[i] : values[i];
      double reached = received[i] + Math.max(1, share) * change;
      if (!(Math.abs(reached) <= Math.max(bound, Math.abs(received[i])))) {
        throw new OutOfRangeException(
            OutOfRangeException.tensorAt(manifest, segment, i),
            "value",
            reached,
            encryption.maxExponent(),
            buffer
                ? "create the encrypted model with wide buffers or a larger "
                    + OutOfRangeException.PARAMETERS
                : OutOfRangeException.recreateWith(OutOfRangeException.PARAMETERS));
      }
      numbers[i] = (long) Math.rint(factor * change);
      if (buffer && values[i] >= 0 && received[i] >= 0) {
        // Rounding must not take a variance below zero.
        numbers[i] = Math.max(numbers[i], (long) Math.ceil(-factor * received[i]));
      }
    }
    return numbers;
  }
}
