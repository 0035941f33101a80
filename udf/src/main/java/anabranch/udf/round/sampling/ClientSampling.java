// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.sampling;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Draw;
import anabranch.protocol.message.InnovationTerms;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import anabranch.udf.choice.DeclaresCapabilities;
import java.io.Serializable;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;

/**
 * Which of the clients that can train a round are drawn for it.
 *
 * <p>A new way is a record with an {@link anabranch.udf.choice.Choice} on it, registered by a
 * {@link anabranch.udf.choice.ChoiceProvider}.
 */
public interface ClientSampling extends Serializable, DeclaresCapabilities {

  /**
   * Draws without replacement.
   *
   * @param eligible by client id
   * @param count how many to draw, at most all
   * @param seed of this round; the same draws the same
   * @return ids, in any order
   */
  List<String> draw(List<ClientCheckIn> eligible, int count, long seed);

  /**
   * What a client's chance is in proportion to where a cohort is too large to be named: each client
   * then finds out by itself whether it is drawn, see {@link Draw}.
   */
  default Draw.Share share() {
    return Draw.Share.EQUAL;
  }

  /**
   * What clients of the first round are told, if they are to send innovations alone; null if they
   * always send all.
   */
  default InnovationTerms firstInnovation() {
    return null;
  }

  /**
   * What those of the next round are told.
   *
   * @param last that was told
   * @param metrics of each client whose update counted in the round
   */
  default InnovationTerms nextInnovation(InnovationTerms last, List<Map<String, Double>> metrics) {
    return null;
  }

  /**
   * What an update weighs in the mean, at least 1.
   *
   * @param samples that its client trained on, as far as they are believed
   */
  default long weight(long samples) {
    return samples;
  }

  /**
   * A sampling's declaration with the defaults. It rules out {@link Capability#SAMPLE_WEIGHTS} if
   * {@link #weight} returns neither the sample count nor 1.
   */
  static Declaration declarationOf(ClientSampling sampling) {
    long[] counts = {1, 2, 7, 1_000, 1_000_003, 1_000_000_000_000L};
    boolean standardWeights =
        LongStream.of(counts).allMatch(samples -> sampling.weight(samples) == samples)
            || LongStream.of(counts).allMatch(samples -> sampling.weight(samples) == 1);
    Declaration declaration =
        Declaration.of(sampling).rulingOutIf(!standardWeights, Capability.SAMPLE_WEIGHTS);
    if (sampling.firstInnovation() == null) {
      return declaration;
    }
    // The server keeps one sum of what it expects from all clients, for the next round only.
    return declaration
        .needing(
            Capability.SYNCHRONOUS,
            Capability.WHOLE_MODEL,
            Capability.SAME_BLOCKS,
            Capability.ALL_UPDATES,
            Capability.PLAIN_TRAINING,
            Capability.INDEPENDENT_UPDATES,
            Capability.DELTAS,
            Capability.WEIGHTED_MEAN)
        .rulingOut(Capability.COMMON_POSITIONS, Capability.SCALABLE_UPDATES);
  }
}
