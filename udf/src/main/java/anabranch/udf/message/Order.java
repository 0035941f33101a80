// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.privacy.Positions;
import java.util.List;
import java.util.Objects;

/**
 * What the coordinator tells one segment to do. Orders of a segment are numbered from 0 without a
 * gap. {@link Fold}s between two others may be obeyed in any order, since sums are exact; each of
 * the others waits for all before it. A payload that no order names is of no use.
 */
public sealed interface Order {

  /** Index of the segment in the manifest. */
  int segment();

  /** Number of the order among those of its segment. */
  long number();

  /**
   * A round begins: what holds for all that is folded from now on.
   *
   * @param terms of the round
   */
  record Begin(int segment, long number, RoundTerms terms, long round) implements Order {

    /** The same without the round's number, which only error messages use. */
    public Begin(int segment, long number, RoundTerms terms) {
      this(segment, number, terms, 0);
    }
  }

  /**
   * Let the payload take part in the round.
   *
   * @param weight ω; 0 for the answer of an opener. A payload that was folded and comes again with
   *     −ω is taken back, to the last bit
   * @param scale what its values are multiplied with, 0 to 1; those of an opener with a whole
   *     number
   * @param clip for a payload of absolute values, what their change from the current version is
   *     multiplied with first; null to leave them as they are
   */
  record Fold(int segment, long number, RecordId payload, long weight, double scale, Double clip)
      implements Order {

    public Fold(int segment, long number, RecordId payload, long weight, double scale) {
      this(segment, number, payload, weight, scale, null);
    }

    /** Whether nothing is left of either when both are obeyed. */
    public boolean undoes(Fold other) {
      return payload.equals(other.payload)
          && weight == -other.weight
          && scale == other.scale
          && Objects.equals(clip, other.clip);
    }
  }

  /**
   * Take the payload as the model.
   *
   * @param version of the block
   */
  record Load(int segment, long number, RecordId payload, long version) implements Order {}

  /**
   * Change the model as the payload says.
   *
   * @param version of the block that this leads to
   */
  record Apply(int segment, long number, RecordId payload, long version) implements Order {}

  /**
   * Tell how alike the payloads are.
   *
   * @param planId of their round
   * @param payloads one of each update, in the order of client ids
   * @param timestamp of the published record, in milliseconds since 1970
   */
  record Compare(int segment, long number, long planId, List<RecordId> payloads, long timestamp)
      implements Order {

    public Compare {
      payloads = List.copyOf(payloads);
    }
  }

  /**
   * Make the next values out of what was folded since the step before; they stay as they are when
   * nothing was.
   *
   * @param mixing how far what was folded moves them
   * @param noise that is added to its sum first, or null
   * @param untrained elements that stay as they are, or null
   * @param streamedSum the number of an exact sum that is published at once and leaves the values
   *     as they are; otherwise null
   * @param weight of all that was folded, if the single weights are masked; otherwise null
   */
  record Step(
      int segment,
      long number,
      Mixing mixing,
      Perturbation noise,
      Untrained untrained,
      Integer streamedSum,
      Long weight)
      implements Order {

    public Step(
        int segment,
        long number,
        Mixing mixing,
        Perturbation noise,
        Untrained untrained,
        Integer streamedSum) {
      this(segment, number, mixing, noise, untrained, streamedSum, null);
    }

    public Step(int segment, long number, Mixing mixing, Perturbation noise, Untrained untrained) {
      this(segment, number, mixing, noise, untrained, null);
    }

    public Step(int segment, long number, Mixing mixing, Perturbation noise) {
      this(segment, number, mixing, noise, null);
    }
  }

  /**
   * Gaussian noise on a sum.
   *
   * @param key from which it is drawn, a secret
   * @param deviation of each value
   * @param positions that get any
   */
  record Perturbation(Bytes key, double deviation, Positions positions) {
    @Override
    public String toString() {
      return "noise with standard deviation " + deviation;
    }
  }

  /** Forget what was, or was to be, folded since the last step: the round failed. */
  record Discard(int segment, long number) implements Order {}

  /**
   * Publish the values, and say so to whoever announces them.
   *
   * @param sequence of the announcement that waits for it
   * @param version that the block has, or gets
   * @param fromVersion that it had when it was published last
   * @param whole whether all values are published even if their change travels
   * @param timestamp of the published records, in milliseconds since 1970
   * @param untrained elements that the delta leaves out, or null
   * @param delta whether a delta is published even if the round has no downlink encoding
   * @param lossless whether float32 values in the delta are compressed
   */
  record Publish(
      int segment,
      long number,
      long sequence,
      long version,
      long fromVersion,
      boolean whole,
      long timestamp,
      Untrained untrained,
      boolean delta,
      boolean lossless)
      implements Order {

    public Publish(
        int segment,
        long number,
        long sequence,
        long version,
        long fromVersion,
        boolean whole,
        long timestamp) {
      this(segment, number, sequence, version, fromVersion, whole, timestamp, null, false, false);
    }
  }

  /**
   * Take the values that were published last into the averaged version.
   *
   * @param share that they have in it, above 0 to 1
   */
  record Average(int segment, long number, double share) implements Order {}

  /**
   * Publish the averaged version, if there is one.
   *
   * @param modelVersion the newest that is in it
   * @param slot which of its keys the record gets
   * @param timestamp of the record, in milliseconds since 1970
   */
  record PublishAverage(int segment, long number, long modelVersion, int slot, long timestamp)
      implements Order {}

  /** The model as it stands is published as the best version, in one of two slots. */
  record PublishBest(int segment, long number, long modelVersion, int slot, long timestamp)
      implements Order {}

  /**
   * The values of a published record become the model, and what was kept of the way from there is
   * forgotten.
   *
   * @param clientsForget whether the control variates are discarded; false only in stored orders
   */
  record RollBack(int segment, long number, RecordId payload, boolean clientsForget)
      implements Order {}

  /** Discards the job's control variates, because all clients discard theirs. */
  record ResetVariates(int segment, long number) implements Order {}
}
