// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.ControlRecord;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.payload.PayloadLog;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.round.SegmentMemory;
import anabranch.udf.segment.SegmentAggregator;
import anabranch.udf.segment.SegmentStore;
import anabranch.udf.state.SpillFile;
import anabranch.udf.state.ValueFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import org.apache.flink.api.common.TaskInfo;
import org.apache.flink.api.common.operators.MailboxExecutor;
import org.apache.flink.metrics.Counter;
import org.apache.flink.metrics.MetricGroup;
import org.apache.flink.runtime.checkpoint.CheckpointOptions;
import org.apache.flink.runtime.state.CheckpointStreamFactory;
import org.apache.flink.runtime.state.KeyGroupRangeAssignment;
import org.apache.flink.runtime.state.heap.HeapKeyedStateBackend;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.AbstractStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.OperatorSnapshotFutures;
import org.apache.flink.streaming.api.operators.StreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;
import org.apache.flink.util.OutputTag;

/**
 * Runs the {@link SegmentAggregator} in Flink, keyed by segment.
 *
 * <p>It is an operator and no function because payloads come from the log, on other threads, while
 * orders and barriers pass: an order is in the state before its payload is had, so that no
 * checkpoint waits for a payload and none holds one.
 *
 * <p>Main output: new versions for the model topic, and their changes for the deltas topic. Side
 * output {@link #SEALED}: the word that a version is out, which follows the version itself.
 */
public final class AggregateOperatorFactory extends AbstractStreamOperatorFactory<OutputRecord>
    implements OneInputStreamOperatorFactory<Order, OutputRecord> {

  public static final OutputTag<Sealed> SEALED = new OutputTag<>("sealed", MessageType.SEALED);

  /** What may have been read again and waits to be used, by subtask. */
  private static final int READ_AHEAD_KIB = 32 << 10;

  private final ModelManifest manifest;
  private final int modelPartitions;
  private final int deltasPartitions;
  private final boolean foldsAtOnce;
  private final SegmentMemory memory;
  private final SegmentPlacement placement;
  private final PayloadLog log;

  /**
   * Arguments as {@link SegmentAggregator} has them.
   *
   * @param parameterBytes that the state of each parameter takes at least
   * @param placement by which orders are keyed
   * @param log in which payloads lie
   */
  public AggregateOperatorFactory(
      ModelManifest manifest,
      int modelPartitions,
      int deltasPartitions,
      boolean foldsAtOnce,
      int parameterBytes,
      SegmentPlacement placement,
      PayloadLog log) {
    this(
        manifest,
        modelPartitions,
        deltasPartitions,
        foldsAtOnce,
        new SegmentMemory(parameterBytes, List.of()),
        placement,
        log);
  }

  /** The same for segments whose values may be kept off the heap. */
  public AggregateOperatorFactory(
      ModelManifest manifest,
      int modelPartitions,
      int deltasPartitions,
      boolean foldsAtOnce,
      SegmentMemory memory,
      SegmentPlacement placement,
      PayloadLog log) {
    this.manifest = manifest;
    this.modelPartitions = modelPartitions;
    this.deltasPartitions = deltasPartitions;
    this.foldsAtOnce = foldsAtOnce;
    this.memory = memory;
    this.placement = placement;
    this.log = log;
  }

  @Override
  @SuppressWarnings("unchecked") // the signature knows no type of operator
  public <T extends StreamOperator<OutputRecord>> T createStreamOperator(
      StreamOperatorParameters<OutputRecord> parameters) {
    return (T) new AggregateOperator(this, parameters);
  }

  @Override
  @SuppressWarnings("rawtypes")
  public Class<? extends StreamOperator> getStreamOperatorClass(ClassLoader classLoader) {
    return AggregateOperator.class;
  }

  private static final class AggregateOperator extends AbstractStreamOperator<OutputRecord>
      implements OneInputStreamOperator<Order, OutputRecord>,
          SegmentAggregator.Output,
          SegmentAggregator.Payloads,
          RestoreGuard.Spilling {

    private static final long serialVersionUID = 1L;

    private final transient AggregateOperatorFactory settings;
    private final transient MailboxExecutor mailbox;
    private transient PayloadLog.Access log;
    private transient HeapOfSegments heap;
    private transient SpillFile spill;
    private transient ValueFiles valueFiles;
    private transient SegmentStore store;
    private transient SegmentAggregator aggregator;
    private transient Counter payloadsRead;
    private transient Semaphore readAhead;
    private transient boolean resumed;
    private transient volatile boolean closed;

    AggregateOperator(
        AggregateOperatorFactory settings, StreamOperatorParameters<OutputRecord> parameters) {
      super(parameters);
      this.settings = settings;
      this.mailbox = parameters.getMailboxExecutor();
    }

    @Override
    public SpillFile spillFile() throws IOException {
      if (spill == null && settings.memory.spills()) {
        String[] folders =
            getContainingTask().getEnvironment().getTaskManagerInfo().getTmpDirectories();
        int subtask = getRuntimeContext().getTaskInfo().getIndexOfThisSubtask();
        spill = new SpillFile(Path.of(folders[subtask % folders.length]));
      }
      return spill;
    }

    @Override
    public OperatorSnapshotFutures snapshotState(
        long checkpoint, long time, CheckpointOptions options, CheckpointStreamFactory streams)
        throws Exception {
      LocalCheckpoint local =
          valueFiles != null && streams instanceof LocalCheckpoint given ? given : null;
      OperatorSnapshotFutures snapshot =
          super.snapshotState(
              checkpoint, time, options, local == null ? streams : local.fileStreams());
      if (spill != null) {
        spill.snapshotBegan(snapshot.getKeyedStateManagedFuture());
      }
      if (local != null) {
        snapshot.setKeyedStateManagedFuture(
            local.withValueFiles(valueFiles, snapshot.getKeyedStateManagedFuture()));
      }
      return snapshot;
    }

    @Override
    public void open() throws Exception {
      super.open();
      boolean onHeap = getKeyedStateBackend() instanceof HeapKeyedStateBackend<?>;
      heap =
          HeapOfSegments.take(
              settings.manifest,
              settings.manifest.segments().stream()
                  .filter(segment -> isOwn(segment.index()))
                  .toList(),
              onHeap ? settings.memory : new SegmentMemory(0, List.of()),
              Runtime.getRuntime().maxMemory());
      log = settings.log.open();
      readAhead = new Semaphore(READ_AHEAD_KIB);
      store = new SegmentStore(new FlinkPlaces(getRuntimeContext(), onHeap ? spillFile() : null));
      valueFiles = onHeap && spill != null ? new ValueFiles() : null;
      aggregator =
          new SegmentAggregator(
              settings.manifest,
              settings.modelPartitions,
              settings.deltasPartitions,
              settings.foldsAtOnce,
              this);
      MetricGroup group = getMetricGroup().addGroup("fl");
      group.gauge("ordersWaiting", aggregator::ordersWaiting);
      payloadsRead = group.counter("payloadsRead");
      for (int segment = 0; segment < settings.manifest.segments().size(); segment++) {
        if (isOwn(segment)) {
          log.serve(segment);
        }
      }
      // Nothing can be sent before all operators are open.
      mailbox.execute(this::resume, "pending orders from the restored state");
    }

    private boolean isOwn(int segment) {
      TaskInfo task = getRuntimeContext().getTaskInfo();
      return task.getIndexOfThisSubtask()
          == KeyGroupRangeAssignment.assignKeyToParallelOperator(
              settings.placement.key(segment),
              SegmentPlacement.KEY_GROUPS,
              task.getNumberOfParallelSubtasks());
    }

    private void resume() {
      if (resumed) {
        return;
      }
      resumed = true;
      for (int segment = 0; segment < settings.manifest.segments().size(); segment++) {
        if (isOwn(segment)) {
          setCurrentKey(settings.placement.key(segment));
          int own = segment;
          guarded(() -> aggregator.resume(own, store, this));
        }
      }
      takeTurns();
    }

    private void takeTurns() {
      for (OptionalInt turn = aggregator.nextTurn();
          turn.isPresent();
          turn = aggregator.nextTurn()) {
        setCurrentKey(settings.placement.key(turn.getAsInt()));
        int segment = turn.getAsInt();
        guarded(() -> aggregator.goOn(segment, store, this));
      }
    }

    private void guarded(Runnable step) {
      try {
        step.run();
      } catch (Exception | Error e) {
        Order.Begin begin = aggregator.currentRound();
        boolean known = begin != null && begin.round() > 0;
        PluginFailures.failIfPlugin(
            e, known ? "in round " + begin.round() : "in the open round", begin);
        throw e;
      }
    }

    @Override
    public void processElement(StreamRecord<Order> element) {
      if (!resumed) {
        resume();
        setCurrentKey(settings.placement.key(element.getValue().segment()));
      }
      guarded(() -> aggregator.receive(element.getValue(), store, this));
      takeTurns();
    }

    @Override
    public SegmentPayload recall(RecordId id, int segment) {
      return log.recall(id, segment);
    }

    @Override
    public void release(RecordId id, int segment) {
      log.release(id, segment);
    }

    @Override
    public void read(RecordId id, int segment) {
      payloadsRead.inc();
      log.read(id, segment, (payload, failure) -> take(id, segment, payload, failure));
    }

    /** Runs on the thread that reads, and holds it up until what was read before has been used. */
    private void take(RecordId id, int segment, SegmentPayload payload, Throwable failure) {
      int size = payload == null ? 0 : Math.min(READ_AHEAD_KIB, payload.size() >> 10);
      readAhead.acquireUninterruptibly(size);
      try {
        mailbox.execute(
            () -> {
              readAhead.release(size);
              if (failure != null) {
                throw new IllegalStateException(
                    "cannot read the update payloads for aggregation", failure);
              }
              receive(id, segment, payload);
            },
            "payload of segment %s",
            segment);
      } catch (RejectedExecutionException e) {
        if (!closed) {
          throw e;
        }
      }
    }

    private void receive(RecordId id, int segment, SegmentPayload payload) {
      setCurrentKey(settings.placement.key(segment));
      guarded(() -> aggregator.receive(id, segment, payload, store, this));
      takeTurns();
    }

    @Override
    public void publish(OutputRecord publication) {
      output.collect(new StreamRecord<>(publication));
    }

    @Override
    public void publishNow(OutputRecord publication) {
      // It waits for the broker, so that no checkpoint forgets a record that was not stored.
      log.append(publication);
    }

    @Override
    public void seal(Sealed segment) {
      output.collect(SEALED, new StreamRecord<>(segment));
    }

    @Override
    public void miss(RecordId payload) {
      MissingRecord missing = new MissingRecord(payload.partition(), payload.offset());
      publish(
          new OutputRecord(
              Topic.CONTROL,
              0,
              null,
              Records.encode(new ControlRecord(missing)),
              getProcessingTimeService().getCurrentProcessingTime()));
    }

    @Override
    public void close() throws Exception {
      closed = true;
      if (readAhead != null) {
        readAhead.release(Integer.MAX_VALUE - READ_AHEAD_KIB);
      }
      if (log != null) {
        log.close();
      }
      if (heap != null) {
        heap.close();
        heap = null;
      }
      try {
        super.close();
      } finally {
        if (spill != null) {
          spill.close();
        }
      }
    }
  }
}
