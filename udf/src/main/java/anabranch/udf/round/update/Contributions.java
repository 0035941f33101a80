// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.MetricSum;
import anabranch.udf.similarity.SimilarityReport;
import anabranch.udf.stage.curriculum.MeanNhsic;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;

/**
 * What the folded updates of a round add up to in its report. Everything is reduced in the order of
 * client ids, so that it does not depend on the order of arrival.
 *
 * @param each one for each client, by id
 * @param metrics averages by weight, and the mean similarity where it was asked for
 * @param payloadBytes index and value bytes
 * @param denseBytes what these would have taken as dense float32
 * @param nhsic what the clients measured
 * @param note what was left out, or empty
 */
public record Contributions(
    List<Contribution> each,
    Map<String, Double> metrics,
    long payloadBytes,
    long denseBytes,
    MeanNhsic nhsic,
    String note) {

  /** Name of the metric with a client's, and the round's, mean cosine to the other updates. */
  public static final String SIMILARITY = "similarity";

  /** The share of a round report, which must fit into one Kafka record. */
  public static final int MAX_BYTES = 500_000;

  public static final Contributions NONE =
      new Contributions(List.of(), Map.of(), 0, 0, MeanNhsic.NONE, "");

  /**
   * @param folded by client id, at least one
   * @param plan of the round
   * @param similarity whether to compare the updates with each other
   */
  public static Contributions of(
      SortedMap<String, Submission> folded, Plan plan, ModelManifest manifest, boolean similarity) {
    return of(folded, plan, manifest, similarity, null, Map.of());
  }

  /**
   * @param heldOut null if held-out scores have the weights of the answers, as in an evaluation
   * @param masked the sums of the values that are not among the updates' open metrics
   */
  @Internal
  public static Contributions of(
      SortedMap<String, Submission> folded,
      Plan plan,
      ModelManifest manifest,
      boolean similarity,
      HeldOutRows heldOut,
      Map<String, MetricSum> masked) {
    List<Contribution> each = new ArrayList<>();
    long payloadBytes = 0;
    long denseBytes = 0;
    for (Map.Entry<String, Submission> entry : folded.entrySet()) {
      Submission submission = entry.getValue();
      payloadBytes += submission.payloadBytes();
      denseBytes += submission.denseBytes();
      List<Integer> blocks = submission.blocks(manifest);
      each.add(
          new Contribution(
              entry.getKey(),
              submission.planId() == plan.planId() ? null : submission.planId(),
              submission.staleness(),
              submission.weight(),
              submission.scale(),
              submission.bufferScale(),
              blocks.equals(plan.assignment().trainBlocks()) ? List.of() : blocks,
              submission.payloadBytes(),
              submission.metrics(),
              plan.encoding().reference() == Reference.WEIGHTS && submission.scale() < 1
                  ? Double.valueOf(submission.discount())
                  : null));
    }
    Map<String, Double> metrics =
        averages(each, heldOut == null ? Contribution::weight : heldOut.weights(each), masked);
    metrics.keySet().removeAll(Lossless.LINK_METRICS);
    metrics.remove(PooledCount.MIN_ROWS);
    MeanNhsic nhsic = MeanNhsic.of(each, masked, plan.training().batchSize());
    nhsic.replaceIn(metrics);
    if (similarity) {
      SimilarityReport report =
          SimilarityReport.of(folded.values().stream().map(Submission::sketch).toList());
      metrics.put(SIMILARITY, report.mean());
      for (int i = 0; i < each.size(); i++) {
        each.set(i, withMetric(each.get(i), SIMILARITY, report.ofClient()[i]));
      }
    }
    return new Contributions(each, metrics, payloadBytes, denseBytes, nhsic, "").fitting();
  }

  /** For a round whose weights were masked. It states their total, and 0 for each of them. */
  @Internal
  public Contributions withPooledWeight(long weight) {
    Map<String, Double> all = new TreeMap<>(metrics);
    all.put(PooledCount.REPORTED, (double) weight);
    return new Contributions(each, all, payloadBytes, denseBytes, nhsic, note).withoutWeights();
  }

  @Internal
  public Contributions withoutWeights() {
    List<Contribution> unweighted = each.stream().map(Contribution::withoutWeight).toList();
    return new Contributions(unweighted, metrics, payloadBytes, denseBytes, nhsic, note);
  }

  /** The same with as much as there is room for. */
  private Contributions fitting() {
    List<Contribution> bare = each.stream().map(c -> c.with(Map.of())).toList();
    // Clients that each send names of their own make as many averages as there were metrics.
    return Stream.of(
            this,
            with(bare, metrics, "metrics of single clients left out"),
            with(bare, Map.of(), "metrics of all clients left out"),
            with(List.of(), metrics, "contributions of single clients left out"),
            with(List.of(), Map.of(), "contributions and metrics left out"))
        .filter(c -> JsonRecords.size(c.each) + JsonRecords.size(c.metrics) <= MAX_BYTES)
        .findFirst()
        .orElseThrow();
  }

  private Contributions with(List<Contribution> some, Map<String, Double> averages, String told) {
    return new Contributions(
        some, averages, payloadBytes, denseBytes, nhsic, told + ": the report would be too large");
  }

  private static Contribution withMetric(Contribution contribution, String name, double value) {
    Map<String, Double> metrics = new TreeMap<>(contribution.metrics());
    metrics.put(name, value);
    return contribution.with(metrics);
  }

  private static Map<String, Double> averages(
      List<Contribution> contributions,
      ToLongFunction<Contribution> heldOut,
      Map<String, MetricSum> masked) {
    TreeMap<String, double[]> sums = new TreeMap<>();
    masked.forEach((name, sum) -> sums.put(name, new double[] {sum.total(), sum.weight()}));
    for (Contribution contribution : contributions) {
      contribution
          .metrics()
          .forEach((name, value) -> {
            double[] sum = sums.computeIfAbsent(name, n -> new double[2]);
            long weight =
                HeldOutRows.weigh(name) ? heldOut.applyAsLong(contribution) : contribution.weight();
            sum[0] += weight * value;
            sum[1] += weight;
          });
    }
    TreeMap<String, Double> averages = new TreeMap<>();
    sums.forEach((name, sum) -> {
      double average = sum[0] / sum[1];
      // Values near the end of the range add up to infinity, which is no number in JSON.
      if (Double.isFinite(average)) {
        averages.put(name, average);
      }
    });
    return averages;
  }
}
