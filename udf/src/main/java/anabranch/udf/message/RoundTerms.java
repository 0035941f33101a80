// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.SparseSum;
import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.rule.AggregationRule;

/**
 * What a round fixes for a segment.
 *
 * @param rule how contributions combine
 * @param optimizer how their mean moves the model
 * @param reference what contributions are relative to
 * @param transform what they are coefficients of
 * @param unitExponent q of the grid on which they are summed
 * @param downlink how the change between versions is encoded, or null if versions are published
 *     whole alone
 * @param probe how the movement is measured, or null to leave it
 * @param maskBits of contributions that are masked in single words; else 0
 * @param bands for values of other magnitudes than the grid's; null in rounds of older releases
 * @param wideBuffers of a masked buffer segment in the wide encoding; else null
 * @param uplink which elements clients send, for the segments that they leave out; null for all
 * @param sparse layout of a masked parameter segment with a sparse encoding; else null
 * @param dampedDownlink whether the downlink has damped feedback; plain in rounds of older releases
 * @param lowRank of a parameter segment under {@code shared-low-rank}; else null
 * @param wideParameters of a masked parameter segment in the wide encoding; else null
 */
public record RoundTerms(
    AggregationRule rule,
    ServerOptimizer optimizer,
    Reference reference,
    TransformCode transform,
    int unitExponent,
    EncodingSettings downlink,
    Probe probe,
    int maskBits,
    Bands bands,
    MaskedBuffers.Terms wideBuffers,
    Sparsification uplink,
    SparseSum sparse,
    boolean dampedDownlink,
    LowRankSum lowRank,
    MaskedParameters.Terms wideParameters) {

  /**
   * That the movement of a segment is measured.
   *
   * @param seed of its sample
   * @param window versions that the movement goes over
   */
  public record Probe(long seed, int window) {}
}
