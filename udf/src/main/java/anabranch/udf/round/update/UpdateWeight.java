// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import java.util.function.LongUnaryOperator;

/**
 * The weight of an update.
 *
 * @param value at least 1
 * @param cappedBy what made it smaller than the update's samples would give; empty if nothing did
 */
public record UpdateWeight(long value, String cappedBy) {
  /**
   * @param weight turns a sample count into a weight
   * @param samples that the update claims
   * @param declared in the client's check-in
   * @param enrolled the bound that the operator has set for this client
   * @param ofRound the largest weight that the round was opened for
   */
  public static UpdateWeight of(
      LongUnaryOperator weight,
      long maxSamples,
      double maxWeightRatio,
      long samples,
      long declared,
      long enrolled,
      long ofRound) {
    boolean byRatio = Double.isFinite(maxWeightRatio);
    return new UpdateWeight(weight.applyAsLong(samples), "")
        .atMost(weight.applyAsLong(declared), "the sample count in its check-in")
        .atMost(weight.applyAsLong(enrolled), "--max-samples of its invitation")
        // A limit of 1 is how an operator or a method asks for equal weights.
        .atMost(weight.applyAsLong(maxSamples), maxSamples == 1 ? "" : "round.max-samples")
        .atMost(
            ofRound,
            byRatio
                ? "round.max-weight-ratio"
                : "the sample counts declared when the round opened");
  }

  private UpdateWeight atMost(long limit, String cause) {
    return value <= limit ? this : new UpdateWeight(limit, cause);
  }
}
