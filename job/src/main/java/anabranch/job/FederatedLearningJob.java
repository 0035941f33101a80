// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.job.config.FederationConfig;
import anabranch.job.kafka.CheckedSource;
import anabranch.job.kafka.FederationSources;
import anabranch.job.kafka.GroupLease;
import anabranch.job.kafka.KafkaPayloadLog;
import anabranch.job.kafka.KafkaUpdateDeleter;
import anabranch.job.kafka.PublishSink;
import anabranch.job.kafka.TopicSnapshot;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.operator.AggregateOperatorFactory;
import anabranch.udf.operator.CheckpointRequests;
import anabranch.udf.operator.ConnectorState;
import anabranch.udf.operator.CoordinateFunction;
import anabranch.udf.operator.RestoreGuard;
import anabranch.udf.operator.SealFunction;
import anabranch.udf.operator.SegmentPlacement;
import anabranch.udf.operator.ValidateCheckInsFunction;
import anabranch.udf.operator.ValidateControlFunction;
import anabranch.udf.operator.ValidateDeltasFunction;
import anabranch.udf.operator.ValidateModelFunction;
import anabranch.udf.operator.ValidateRosterFunction;
import anabranch.udf.operator.ValidateUpdatesFunction;
import anabranch.udf.payload.PayloadLog;
import anabranch.udf.roster.SignatureCheck;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.SegmentMemory;
import anabranch.udf.version.VersionRing;
import java.util.Properties;
import java.util.Set;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.SingleOutputStreamOperator;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * The stream, in one method. The package's page has the drawing.
 *
 * <p>Uids never change: a savepoint finds its state by them. Names may.
 */
public final class FederatedLearningJob {

  /** The sink's operators. Their maximum parallelism cannot be 1; see {@link ReactiveMode}. */
  static final Set<String> SINGLE_WRITER_UIDS =
      Set.of("request-checkpoints", "publish", "Sink Committer: publish");

  /** The one key of operators that see everything. */
  private static final int ONE_KEY = 0;

  private final FederationConfig config;
  private final TopicSnapshot head;
  private final boolean rewind;
  private final boolean allowLostRounds;

  /**
   * @param head what stands on the topics now; what may change is read again as the job starts
   * @param rewind whether a state older than that goes on under a new incarnation
   */
  public FederatedLearningJob(FederationConfig config, TopicSnapshot head, boolean rewind) {
    this(config, head, rewind, false);
  }

  /**
   * The same with permission to lose rounds.
   *
   * @param allowLostRounds whether a start without state may continue from older weights if the
   *     newest version cannot be rebuilt from the topics
   */
  public FederatedLearningJob(
      FederationConfig config, TopicSnapshot head, boolean rewind, boolean allowLostRounds) {
    this.allowLostRounds = allowLostRounds;
    this.config = config;
    this.head = head;
    this.rewind = rewind;
  }

  /** Adds the federation's operators to an environment. */
  public void define(StreamExecutionEnvironment env) {
    ExecutionSettings.apply(env, config, head.manifest());
    Properties client = config.kafka().clientProperties();
    FederationSources sources = new FederationSources(config.topics(), client);
    FederationPolicy policy = config.policy();
    PayloadLog log =
        new KafkaPayloadLog(config.topics(), client, head.manifest(), policy.updates());
    ModelManifest keyed = VersionRing.widen(head.manifest(), config.modelRing());
    SegmentPlacement placement = new SegmentPlacement(head.manifest().segments().size());
    SignatureCheck signatures =
        policy.signed() ? new SignatureCheck(config.federation()) : SignatureCheck.NONE;

    SingleOutputStreamOperator<RecordHeader> updates =
        source(env, sources.updates(), "updates")
            .transform(
                "validate updates",
                MessageType.HEADER,
                ConnectorState.checkedBy(
                    new ValidateUpdatesFunction(
                        head.manifest(),
                        policy.bounds(),
                        policy.aggregation(),
                        policy.encoding().transformation(),
                        policy.similarity(),
                        log,
                        signatures,
                        policy.updates())))
            .uid("validate-updates")
            .setDescription("validate updates: checks each record and forwards its header");
    SingleOutputStreamOperator<RecordHeader> checkIns =
        source(env, sources.clients(), "check-ins")
            .transform(
                "validate check-ins",
                MessageType.HEADER,
                ConnectorState.checkedBy(new ValidateCheckInsFunction(signatures)))
            .uid("validate-check-ins")
            .setDescription("validate check-ins: reports which clients are available");
    SingleOutputStreamOperator<RecordHeader> model =
        source(env, sources.model(), "model")
            .transform(
                "validate model",
                MessageType.HEADER,
                ConnectorState.checkedBy(new ValidateModelFunction(head.manifest(), log)))
            .uid("validate-model")
            .setDescription("validate model: loads the latest full version at startup");

    SingleOutputStreamOperator<RecordHeader> deltas =
        source(env, sources.deltas(head.deltasNeededSince()), "deltas")
            .transform(
                "validate deltas",
                MessageType.HEADER,
                ConnectorState.checkedBy(new ValidateDeltasFunction(head.manifest(), log)))
            .uid("validate-deltas")
            .setDescription("validate deltas: loads the deltas since that version");

    SingleOutputStreamOperator<RecordHeader> control =
        source(env, sources.control(), "control")
            .transform(
                "validate control",
                MessageType.HEADER,
                ConnectorState.checkedBy(new ValidateControlFunction()))
            .uid("validate-control")
            .setDescription("validate control: reads commands and commit proofs");

    // The graph is the same whether anybody has to sign, so a savepoint fits both.
    SingleOutputStreamOperator<RecordHeader> roster =
        source(env, sources.roster(), "roster")
            .transform(
                "validate roster",
                MessageType.HEADER,
                ConnectorState.checkedBy(new ValidateRosterFunction()))
            .uid("validate-roster")
            .setDescription("validate roster: reads enrolled and revoked keys");

    SingleOutputStreamOperator<Order> orders =
        updates
            .union(checkIns, model, deltas, control, roster)
            .keyBy(header -> ONE_KEY, Types.INT)
            .transform(
                "coordinate round windows",
                MessageType.ORDER,
                RestoreGuard.of(
                    new CoordinateFunction(
                        head.manifest(),
                        policy,
                        new GroupLease(config.topics(), client),
                        rewind ? head.newestSequence() : -1,
                        allowLostRounds ? head.newestSequence() : -1),
                    config.kafka().topics().keepUpdates()
                        ? null
                        : new KafkaUpdateDeleter(config.topics(), client)))
            .uid("coordinate")
            .setDescription(
                "coordinate round windows: selects clients, opens and closes"
                    + " rounds. The Accumulators tab shows the current round, the sites that it"
                    + " waits for, its deadline, and why the last one failed")
            .setParallelism(1)
            .setMaxParallelism(1);

    // Payloads do not flow: orders name them, and the aggregators fetch them from memory or the
    // log.
    SingleOutputStreamOperator<OutputRecord> versions =
        orders
            .keyBy(order -> placement.key(order.segment()), Types.INT)
            .transform(
                "aggregate blocks",
                MessageType.PUBLICATION,
                RestoreGuard.of(
                    new AggregateOperatorFactory(
                        keyed,
                        head.modelPartitions(),
                        head.deltasPartitions(),
                        ExecutionSettings.foldsAtOnce(env),
                        SegmentMemory.of(policy, head.manifest()),
                        placement,
                        log)))
            .uid("aggregate")
            .setDescription(
                "aggregate blocks: combines the updates of each segment and"
                    + " applies the server optimizer");
    int aggregators = Aggregators.of(env, head.manifest());
    if (aggregators > 1) {
      versions.setParallelism(aggregators);
    }

    SingleOutputStreamOperator<OutputRecord> announcements =
        orders
            .getSideOutput(CoordinateFunction.DRAFTS)
            .keyBy(draft -> ONE_KEY, Types.INT)
            .connect(
                versions
                    .getSideOutput(AggregateOperatorFactory.SEALED)
                    .keyBy(segment -> ONE_KEY, Types.INT))
            .transform(
                "seal versions",
                MessageType.PUBLICATION,
                RestoreGuard.of(new SealFunction(keyed, policy.schedule().freeze())))
            .uid("seal")
            .setDescription("seal versions: announces a version once all its segments are written")
            .setParallelism(1)
            .setMaxParallelism(1);

    versions
        .union(announcements, orders.getSideOutput(CoordinateFunction.REJECTED))
        // Commit proofs need one writer, even if someone rescales this vertex.
        .global()
        .transform("request checkpoints", MessageType.PUBLICATION, checkpointRequests())
        .uid("request-checkpoints")
        .setDescription("request checkpoints: triggers the commit of a round")
        .setParallelism(1)
        .sinkTo(PublishSink.of(config.topics(), client))
        .uid("publish")
        .name("publish")
        .setDescription("publish: one Kafka transaction per checkpoint")
        .setParallelism(1);
  }

  /** An explicit interval is Flink's own, and holds also while the job is idle. */
  private CheckpointRequests checkpointRequests() {
    return config.checkpoint().interval().isPresent()
        ? new CheckpointRequests()
        : new CheckpointRequests(CheckpointSchedule.auto(head.manifest()));
  }

  private static DataStream<ConsumedRecord> source(
      StreamExecutionEnvironment env, KafkaSource<ConsumedRecord> source, String name) {
    return env.fromSource(
            new CheckedSource<>(source),
            WatermarkStrategy.noWatermarks(),
            name,
            MessageType.CONSUMED_RECORD)
        .uid(name)
        .setDescription("Kafka source: " + name);
  }
}
