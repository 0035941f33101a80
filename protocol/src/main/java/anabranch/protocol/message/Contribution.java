// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Map;

/**
 * One client's share of a completed round.
 *
 * @param clientId of the cohort
 * @param planId of the plan that it answered; null for the round's own
 * @param staleness how old the model was that it started from, in versions, or in updates where
 *     each is mixed in by itself; 0 for the newest
 * @param weight samples that counted; 0 if only the round's total is known
 * @param scale what its changes were multiplied with, 0 to 1: less than 1 if they were clipped, or
 *     came for an earlier plan
 * @param bufferScale the same for its buffers, which are scaled down by clipping alone
 * @param trainedBlocks indices of the blocks of its span, rising; empty if it trained all that the
 *     plan trains
 * @param payloadBytes index and value bytes of its update
 * @param metrics as the client sent them
 * @param discount the part of a {@code scale} below 1 that is not due to clipping, if the client
 *     sent weights instead of deltas; otherwise null
 */
public record Contribution(
    String clientId,
    @JsonFormat(shape = JsonFormat.Shape.STRING) Long planId,
    long staleness,
    long weight,
    double scale,
    double bufferScale,
    List<Integer> trainedBlocks,
    long payloadBytes,
    Map<String, Double> metrics,
    @JsonInclude(JsonInclude.Include.NON_NULL) Double discount) {

  public Contribution {
    trainedBlocks = List.copyOf(trainedBlocks);
    metrics = Map.copyOf(metrics);
  }

  /** A contribution without a separate discount. */
  public Contribution(
      String clientId,
      Long planId,
      long staleness,
      long weight,
      double scale,
      double bufferScale,
      List<Integer> trainedBlocks,
      long payloadBytes,
      Map<String, Double> metrics) {
    this(
        clientId,
        planId,
        staleness,
        weight,
        scale,
        bufferScale,
        trainedBlocks,
        payloadBytes,
        metrics,
        null);
  }

  @Internal
  public Contribution withoutWeight() {
    return new Contribution(
        clientId,
        planId,
        staleness,
        0,
        scale,
        bufferScale,
        trainedBlocks,
        payloadBytes,
        metrics,
        discount);
  }

  /** The same with other metrics. */
  public Contribution with(Map<String, Double> other) {
    return new Contribution(
        clientId,
        planId,
        staleness,
        weight,
        scale,
        bufferScale,
        trainedBlocks,
        payloadBytes,
        other,
        discount);
  }
}
