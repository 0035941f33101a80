// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.operator.RestoreGuardTest.refusal;
import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.GramMatrix;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.aggregation.rule.GatheringRule;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.choice.Choice;
import anabranch.udf.message.Order;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.sampling.Uniform;
import anabranch.udf.round.selection.Selection;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A plug-in of any kind that fails ends the job with its name. Once it is fixed, the round finishes
 * from the last checkpoint with the updates that had been sent.
 */
@SuppressWarnings("try") // the close method of Flink's harness may throw InterruptedException
public class FailingPluginKindsTest {

  /** The hook that throws; setting this to null stands for a fixed jar. */
  private static volatile String broken;

  private static void enter(String hook) {
    if (hook.equals(broken)) {
      throw new IllegalStateException("bug in " + hook);
    }
  }

  /** Keeps every update. */
  @Choice(name = "my-selection", purpose = "")
  public record MySelection() implements Selection {
    @Override
    public long[] choose(double[][] products, long[] weights) {
      enter("choose");
      return weights;
    }
  }

  /** Leaves the weights as they are. */
  @Choice(name = "my-weighting", purpose = "")
  public record MyWeighting() implements UpdateWeighting {
    @Override
    public double[] factors(List<Update> updates) {
      enter("factors");
      return updates.stream().mapToDouble(update -> 1).toArray();
    }
  }

  /** Draws uniformly. */
  @Choice(name = "my-sampling", purpose = "")
  public record MySampling() implements ClientSampling {
    @Override
    public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
      enter("draw");
      return new Uniform().draw(eligible, count, seed);
    }

    @Override
    public long weight(long samples) {
      enter("weight");
      return samples;
    }
  }

  /** Is FedAvg. */
  @Choice(name = "my-method", purpose = "")
  public record MyMethod() implements TrainingMethod {
    @Override
    public Continuity continuity() {
      enter("continuity");
      return Continuity.NONE;
    }
  }

  /** Is the weighted mean. */
  @Choice(name = "my-sum", purpose = "")
  public record MySum() implements SummingRule {
    @Override
    public int sums() {
      enter("sums");
      return 1;
    }

    @Override
    public void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight) {
      // Fails after it has changed the sums, which the checkpoint must not show.
      new WeightedMean().add(sums, values, weight, scaledWeight);
      enter("add");
    }

    @Override
    public void mean(long[][] sums, int from, int count, long total, double unit, double[] mean) {
      enter("mean");
      new WeightedMean().mean(sums, from, count, total, unit, mean);
    }
  }

  /** Is the mean of two updates. */
  @Choice(name = "my-gathering", purpose = "")
  public record MyGathering() implements GatheringRule {
    @Override
    public double combine(float[] values) {
      enter("combine");
      return (values[0] + values[values.length - 1]) / 2;
    }
  }

  /** Returns fixed weights. */
  @Choice(name = "fixed-weights", purpose = "")
  public record FixedWeights(List<Long> result) implements Selection {
    @Override
    public long[] choose(double[][] products, long[] weights) {
      return result.stream().mapToLong(Long::longValue).toArray();
    }
  }

  /** Returns a fixed cohort. */
  @Choice(name = "fixed-cohort", purpose = "")
  public record FixedCohort(List<String> result) implements ClientSampling {
    @Override
    public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
      return result;
    }
  }

  @AfterEach
  void fixThePlugin() {
    broken = null;
  }

  static Stream<Arguments> coordinatorHooks() {
    return Stream.of(
        Arguments.of("my-selection", "choose", policy().selection(new MySelection())),
        Arguments.of("my-weighting", "factors", policy().weighting(new MyWeighting(), 100)),
        Arguments.of("my-sampling", "draw", policy().sampling(new MySampling())),
        Arguments.of("my-sampling", "weight", policy().sampling(new MySampling())),
        Arguments.of(
            "my-method",
            "continuity",
            policy().extra(Map.of(MethodTerms.KEY, MyMethod.class.getName()))));
  }

  @ParameterizedTest(name = "{0}: {1}")
  @MethodSource("coordinatorHooks")
  void coordinatorNamesThePluginAndResumes(String name, String hook, PolicyBuilder policy)
      throws Exception {
    OperatorSubtaskState checkpoint;
    Plan plan;
    try (Job job = new Job(policy.build(), null)) {
      plan = job.openRound();
      job.update("a", plan, 100);
      checkpoint = job.harness.snapshot(2, 2);
      broken = hook;

      assertThat(refusal(() -> job.finishRound(plan)))
          .contains("the plug-in '" + name + "'", "failed", "round 1", "bug in " + hook)
          .contains("FailingPluginKindsTest.java", "the last checkpoint is kept");
    }

    broken = null;
    try (Job job = new Job(policy.build(), checkpoint)) {
      job.finishRound(plan);

      assertThat(job.report().outcome()).isEqualTo(RoundOutcome.COMPLETED);
      assertThat(job.report().contributions()).extracting("clientId").containsExactly("a", "b");
    }
  }

  static Stream<Arguments> ruleHooks() {
    return Stream.of(
        Arguments.of("my-sum", "sums", new MySum()),
        Arguments.of("my-sum", "add", new MySum()),
        Arguments.of("my-sum", "mean", new MySum()),
        Arguments.of("my-gathering", "combine", new MyGathering()));
  }

  @ParameterizedTest(name = "{0}: {1}")
  @MethodSource("ruleHooks")
  void aggregatorNamesTheRuleAndResumes(String name, String hook, AggregationRule rule)
      throws Exception {
    try (LoadedSegment segment = new LoadedSegment()) {
      segment.begin(rule, Reference.DELTA, null, new Sgd(1), LoadedSegment.Q);
      segment.payload(1, 0.5f, 0.25f);
      segment.payload(2, 1.5f, 0.75f);
      if (!hook.equals("sums")) {
        segment.fold(1, 1);
      }
      LoadedSegment.Checkpoint checkpoint = segment.checkpoint();
      broken = hook;

      assertThat(refusal(() -> finishRound(segment, hook)))
          .contains("the plug-in '" + name + "'", "failed", "bug in " + hook);
      assertThat(segment.stage.published).isEmpty();

      broken = null;
      segment.restore(checkpoint);
      segment.payload(1, 0.5f, 0.25f);
      segment.payload(2, 1.5f, 0.75f);
      finishRound(segment, hook);

      assertThat(segment.values(0)).containsExactly(4 + 1f, 4.125f + 0.5f);
    }
  }

  private static void finishRound(LoadedSegment segment, String hook) throws Exception {
    if (hook.equals("sums")) {
      segment.fold(1, 1);
    }
    segment.fold(2, 1);
    segment.closeRound(1, 1);
  }

  static Stream<List<Long>> invalidWeights() {
    return Stream.of(
        List.of(1L), List.of(1L, 1L, 1L), List.of(0L, 0L), List.of(-1L, 2L), List.of(1L, 1L << 40));
  }

  @ParameterizedTest
  @MethodSource("invalidWeights")
  void invalidSelectionAbandonsTheRound(List<Long> weights) throws Exception {
    try (Job job = new Job(policy().selection(new FixedWeights(weights)).build(), null)) {
      Plan plan = job.openRound();
      job.update("a", plan, 100);
      job.finishRound(plan);

      assertThat(job.report().outcome()).isEqualTo(RoundOutcome.ABANDONED);
      assertThat(job.report().note()).contains("FixedWeights", "must return 2 weights from 0 to");
      assertThat(job.harness.extractOutputValues()).noneMatch(Order.Publish.class::isInstance);
    }
  }

  static Stream<List<String>> invalidCohorts() {
    return Stream.of(
        List.of("a"), List.of("a", "a"), List.of("a", "stranger"), List.of("a", "b", "a"));
  }

  @ParameterizedTest
  @MethodSource("invalidCohorts")
  void invalidDrawEndsTheJob(List<String> cohort) throws Exception {
    try (Job job = new Job(policy().sampling(new FixedCohort(cohort)).build(), null)) {
      assertThat(refusal(job::openRound))
          .contains("'fixed-cohort'", "invalid result", "must return 2 different eligible clients");
    }
  }

  /** The coordinator's operator with two clients. */
  private static final class Job implements AutoCloseable {
    final KeyedOneInputStreamOperatorTestHarness<Integer, RecordHeader, Order> harness;
    private long offset;

    Job(FederationPolicy policy, OperatorSubtaskState state) throws Exception {
      CoordinateFunction function =
          new CoordinateFunction(Models.MANIFEST, policy, new Heads(Models.initial(), false), -1);
      harness =
          new KeyedOneInputStreamOperatorTestHarness<>(
              new CoordinateOperator(function), header -> 0, Types.INT, 1, 1, 0);
      Harnesses.open(harness, MessageType.ORDER, new HashMapStateBackend(), state);
      harness.setProcessingTime(System.currentTimeMillis());
    }

    Plan openRound() throws Exception {
      for (String client : List.of("a", "b")) {
        receive(new RecordHeader.CheckIn(id(Topic.CLIENTS), UpdateBuilder.checkIn(client, 10)));
      }
      for (int segment = 0; segment < Models.MANIFEST.segments().size(); segment++) {
        receive(Models.loaded(segment, 0, offset++));
      }
      harness.snapshot(1, 1);
      harness.notifyOfCompletedCheckpoint(1);
      List<PendingAnnouncement> drafts = drafts();
      for (PendingAnnouncement draft : drafts) {
        CommitProof proof = new CommitProof(draft.announcement().sequence(), 1, true);
        receive(new RecordHeader.Committed(id(Topic.CONTROL), proof));
      }
      return drafts.get(drafts.size() - 1).announcement().plan();
    }

    void update(String client, Plan plan, long at) throws Exception {
      receive(UpdateBuilder.answer(client, plan).header(at));
    }

    /** Sends the second update and answers what a selection asks of the aggregators. */
    void finishRound(Plan plan) throws Exception {
      offset = 200;
      update("b", plan, 101);
      for (Order order : harness.extractOutputValues()) {
        if (order instanceof Order.Compare compare) {
          GramMatrix part =
              GramMatrix.of(compare.planId(), compare.segment(), new double[][] {{1, 0}, {0, 1}});
          receive(new RecordHeader.Compared(id(Topic.CONTROL), part));
        }
      }
    }

    RoundReport report() {
      return drafts().stream()
          .map(PendingAnnouncement::report)
          .filter(Objects::nonNull)
          .findFirst()
          .orElseThrow();
    }

    private List<PendingAnnouncement> drafts() {
      return Harnesses.side(harness, CoordinateFunction.DRAFTS);
    }

    private RecordId id(Topic topic) {
      return new RecordId(topic, 0, offset++, 0);
    }

    private void receive(RecordHeader header) throws Exception {
      harness.processElement(header, 0);
    }

    @Override
    public void close() throws Exception {
      harness.close();
    }
  }
}
