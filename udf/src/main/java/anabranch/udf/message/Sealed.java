// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.Digest;
import anabranch.protocol.privacy.RingSum;
import anabranch.udf.stage.freezing.Movement;

/**
 * A segment's word that its new version has left the aggregator.
 *
 * @param segment index in the manifest
 * @param sequence of the announcement that waits for it
 * @param version of its block
 * @param digest of the new values
 * @param squaredChange Σ(new − old)² over the segment, in index order
 * @param movement of its sample over the newest versions, or null if it was not measured
 * @param spoiled whether it stayed as it was since the sum of its round could not be had
 * @param elected the encoded groups that its masked round voted for; null without a vote
 * @param residualGrew whether its downlink residual was found to grow in this version
 * @param directions digest of those that were published with it; null without any
 * @param saturated whether clients keep exceeding the ranges of those
 * @param limited whether its sum on the grid was scaled up less than its weight asked for
 * @param extent of its sum under masks between sites; null without such a sum
 */
public record Sealed(
    int segment,
    long sequence,
    long version,
    Digest digest,
    double squaredChange,
    Movement movement,
    boolean spoiled,
    Bytes elected,
    boolean residualGrew,
    Digest directions,
    boolean saturated,
    boolean limited,
    RingSum.Extent extent) {

  public Sealed(
      int segment,
      long sequence,
      long version,
      Digest digest,
      double squaredChange,
      Movement movement,
      boolean spoiled) {
    this(
        segment,
        sequence,
        version,
        digest,
        squaredChange,
        movement,
        spoiled,
        null,
        false,
        null,
        false,
        false,
        null);
  }
}
