// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.job.config.FederationConfig;
import anabranch.job.kafka.FederationSources;
import anabranch.local.LocalFederation;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.type.MessageType;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.Collector;

/**
 * An operator beside the job's own, in the same JVM, that holds checkpoints up: those that it has
 * not let through are prepared everywhere else and complete nowhere.
 */
public final class CheckpointGate {

  private static final Duration PATIENCE = Duration.ofMinutes(2);
  private static final int OPEN = 1_000_000;
  private static final Semaphore PERMITS = new Semaphore(OPEN);

  private CheckpointGate() {}

  /** Adds the operator, with the gate open. */
  public static void add(StreamExecutionEnvironment env, FederationConfig config) {
    open();
    env.fromSource(
            new FederationSources(config.topics(), config.kafka().clientProperties()).clients(),
            WatermarkStrategy.noWatermarks(),
            "gate source")
        .returns(MessageType.CONSUMED_RECORD)
        .uid("gate-source")
        .process(new Gate())
        .uid("gate")
        .sinkTo(new DiscardingSink<>())
        .uid("gate-sink");
  }

  /** From now on every checkpoint waits. */
  public static void close() {
    PERMITS.drainPermits();
  }

  /** Lets the next checkpoint through, the one that waits if there is one. */
  public static void letOneThrough() {
    PERMITS.release();
  }

  /** Lets all checkpoints through. */
  public static void open() {
    PERMITS.release(OPEN);
  }

  /** Returns once a checkpoint waits at the gate and is prepared everywhere else. */
  public static void awaitPrepared(LocalFederation federation) throws Exception {
    Await.until(
        () -> "a checkpoint waits at the gate alone",
        PATIENCE,
        () -> PERMITS.hasQueuedThreads() && tasksAwaited(federation) == 1);
  }

  /** How many tasks the checkpoint that is being taken still waits for; 0 when none is taken. */
  private static int tasksAwaited(LocalFederation federation) throws Exception {
    return federation
        .execution()
        .getCheckpointStatsSnapshot()
        .getHistory()
        .getCheckpoints()
        .stream()
        .filter(checkpoint -> checkpoint.getStatus().isInProgress())
        .mapToInt(c -> c.getNumberOfSubtasks() - c.getNumberOfAcknowledgedSubtasks())
        .sum();
  }

  private static final class Gate extends ProcessFunction<ConsumedRecord, ConsumedRecord>
      implements CheckpointedFunction {

    @Override
    public void processElement(
        ConsumedRecord record, Context context, Collector<ConsumedRecord> out) {}

    @Override
    public void snapshotState(FunctionSnapshotContext context) throws Exception {
      PERMITS.acquire();
    }

    @Override
    public void initializeState(FunctionInitializationContext context) {}
  }
}
