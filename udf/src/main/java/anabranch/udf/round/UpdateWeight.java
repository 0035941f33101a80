// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

/**
 * The weight of an update.
 *
 * @param value at least 1
 * @param cappedBy what made it smaller than the update's samples would give; empty if nothing did
 */
record UpdateWeight(long value, String cappedBy) {
  /**
   * @param samples that the update claims
   * @param declared in the client's check-in
   * @param enrolled the bound that the operator has set for this client
   * @param ofRound the largest weight that the round was opened for
   */
  static UpdateWeight of(
      FederationPolicy policy, long samples, long declared, long enrolled, long ofRound) {
    long maxSamples = policy.round().maxSamples();
    boolean byRatio = Double.isFinite(policy.round().maxWeightRatio());
    return new UpdateWeight(policy.weight(samples), "")
        .atMost(policy.weight(declared), "the sample count in its check-in")
        .atMost(policy.weight(enrolled), "--max-samples of its invitation")
        // A limit of 1 is how an operator or a method asks for equal weights.
        .atMost(policy.weight(maxSamples), maxSamples == 1 ? "" : "round.max-samples")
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
