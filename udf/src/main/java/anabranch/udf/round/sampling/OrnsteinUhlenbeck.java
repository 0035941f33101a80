// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.sampling;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.InnovationTerms;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * The updates of a client are taken for samples of an Ornstein–Uhlenbeck process: what is expected
 * of the next is φ times the last. All that are drawn train; those send whose update differs most
 * from what is expected, and for the others the expectation counts. The job keeps one sum of all
 * expectations, since it is φ times that of the round before, and what was sent.
 *
 * @param rate share of the clients that are to send
 * @param decay φ; 0 to fit it to what clients report
 */
@Choice(
    name = "ornstein-uhlenbeck",
    purpose =
        "All selected sites train, but only the share `rate` with the least predictable"
            + " updates uploads. Suits cheap training and recurring sites.",
    source = "Ribero and Vikalo, arXiv 2007.15197")
public record OrnsteinUhlenbeck(
    @Parameter(fallback = 0.3, to = 1, above = true) double rate,
    @Parameter(fallback = 0, to = 1, below = true) double decay)
    implements ClientSampling {

  /** Before anything is fitted. */
  private static final double USUAL_DECAY = 0.8;

  /** 1 would never forget a client that has left. */
  private static final double MOST_DECAY = 0.98;

  private static final double LEAST_DECAY = 0.05;

  /** How many times as much as upper quartile a client's report counts in the fit. */
  private static final int MOST_BESIDE_USUAL = 3;

  @Override
  public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
    return new Uniform().draw(eligible, count, seed);
  }

  @Override
  public InnovationTerms firstInnovation() {
    return new InnovationTerms(0, steps(decay == 0 ? USUAL_DECAY : decay), 0);
  }

  /** The threshold that would have let the wanted share of this round's clients send. */
  @Override
  public InnovationTerms nextInnovation(InnovationTerms last, List<Map<String, Double>> metrics) {
    double[] norms =
        metrics.stream()
            .map(each -> each.get(InnovationTerms.NORM))
            .filter(Objects::nonNull)
            .mapToDouble(Double::doubleValue)
            .sorted()
            .toArray();
    int silent = (int) Math.round((1 - rate) * norms.length);
    double threshold =
        norms.length == 0 ? last.threshold() : silent == 0 ? 0 : between(norms, silent);
    int next = decay == 0 ? fitted(last, metrics) : last.decay();
    return new InnovationTerms(threshold, next, last.decayed() + next);
  }

  private static double between(double[] sorted, int below) {
    return below == sorted.length ? sorted[below - 1] : (sorted[below - 1] + sorted[below]) / 2;
  }

  /**
   * φ = Σ z_t·z_{t+1} / Σ z_t², the maximum likelihood for a process about 0, over all clients that
   * sent in the round before; half the way there, since few did. What a client reports is bounded
   * by what the others do, so that none decides.
   */
  private static int fitted(InnovationTerms last, List<Map<String, Double>> metrics) {
    List<Map<String, Double>> sent =
        metrics.stream()
            .filter(each -> each.getOrDefault(InnovationTerms.SQUARE, 0.0) > 0)
            .sorted(Comparator.comparing(each -> each.get(InnovationTerms.SQUARE)))
            .toList();
    if (sent.isEmpty()) {
      return last.decay();
    }
    double usual = sent.get(3 * (sent.size() - 1) / 4).get(InnovationTerms.SQUARE);
    double product = 0;
    double square = 0;
    for (Map<String, Double> each : sent) {
      double own = each.get(InnovationTerms.SQUARE);
      double bounded = Math.min(own, MOST_BESIDE_USUAL * usual);
      double ratio = each.getOrDefault(InnovationTerms.PRODUCT, 0.0) / own;
      product += Math.max(0, Math.min(1, ratio)) * bounded;
      square += bounded;
    }
    double fit = Math.max(LEAST_DECAY, Math.min(MOST_DECAY, product / square));
    return Math.round((last.decay() + steps(fit)) / 2f);
  }

  private static int steps(double decay) {
    return Math.max(
        1, (int) Math.round(-InnovationTerms.STEPS * StrictMath.log(decay) / StrictMath.log(2)));
  }
}
