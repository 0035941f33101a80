// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.type.MessageType;
import anabranch.udf.payload.PayloadsOnHeap;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.round.SegmentMemory;
import anabranch.udf.testkit.Models;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.state.KeyGroupRangeAssignment;
import org.apache.flink.runtime.state.KeyedStateBackend;
import org.apache.flink.runtime.state.StateBackend;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.streaming.util.AbstractStreamOperatorTestHarness;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;

/** The aggregators of a job: some subtasks, which can be cut by a snapshot and started anew. */
final class AggregateStage implements AutoCloseable {

  private static final SegmentPlacement PLACEMENT =
      new SegmentPlacement(Models.MANIFEST.segments().size());

  final List<OutputRecord> published = new ArrayList<>();
  final List<Sealed> sealed = new ArrayList<>();
  final PayloadsOnHeap log = new PayloadsOnHeap();
  private final Supplier<StateBackend> backend;
  private final boolean foldsAtOnce;

  /** Whether the subtasks that start from now on keep their arrays in a file. */
  boolean spills;

  private List<KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord>> subtasks;

  AggregateStage(Supplier<StateBackend> backend, boolean foldsAtOnce) throws Exception {
    this.backend = backend;
    this.foldsAtOnce = foldsAtOnce;
    start(1, null, 1);
  }

  private void start(int parallelism, OperatorSubtaskState state, int before) throws Exception {
    subtasks = new ArrayList<>();
    for (int subtask = 0; subtask < parallelism; subtask++) {
      var memory = new SegmentMemory(12, spills ? List.of(0) : List.of());
      var factory =
          new AggregateOperatorFactory(
              Models.MANIFEST, 4, 1, foldsAtOnce, memory, PLACEMENT, () -> log);
      var harness =
          new KeyedOneInputStreamOperatorTestHarness<Integer, Order, OutputRecord>(
              spills ? RestoreGuard.of(factory) : factory,
              order -> PLACEMENT.key(order.segment()),
              Types.INT,
              SegmentPlacement.KEY_GROUPS,
              parallelism,
              subtask);
      Harnesses.open(
          harness,
          MessageType.PUBLICATION,
          backend.get(),
          state == null
              ? null
              : AbstractStreamOperatorTestHarness.repartitionOperatorState(
                  state, SegmentPlacement.KEY_GROUPS, before, parallelism, subtask));
      subtasks.add(harness);
      collect(harness);
    }
  }

  /** A snapshot, the end of all subtasks, and a restore into so many new ones. */
  void restart(int parallelism) throws Exception {
    List<OperatorSubtaskState> states = new ArrayList<>();
    for (var subtask : subtasks) {
      states.add(subtask.snapshot(1, 1));
    }
    OperatorSubtaskState whole =
        AbstractStreamOperatorTestHarness.repackageState(
            states.toArray(OperatorSubtaskState[]::new));
    int before = subtasks.size();
    close();
    start(parallelism, whole, before);
  }

  /** The state of the only subtask. */
  OperatorSubtaskState snapshot() throws Exception {
    return subtasks.get(0).snapshot(1, 1);
  }

  /** Replaces the subtask with one that starts from a {@link #snapshot}. */
  void restore(OperatorSubtaskState state) throws Exception {
    close();
    start(1, state, 1);
  }

  /** The log has a payload from now on. */
  void payload(SegmentPayload payload) throws Exception {
    log.remember(payload.id(), payload.size(), List.of(payload.update()));
    for (var subtask : subtasks) {
      collect(subtask);
    }
  }

  /** The log does not have a payload any more. */
  void lose(RecordId id, int segment) throws Exception {
    log.lose(id, segment);
    for (var subtask : subtasks) {
      collect(subtask);
    }
  }

  void order(Order order) throws Exception {
    var subtask =
        subtasks.get(
            KeyGroupRangeAssignment.assignKeyToParallelOperator(
                PLACEMENT.key(order.segment()), SegmentPlacement.KEY_GROUPS, subtasks.size()));
    subtask.processElement(order, 0);
    collect(subtask);
  }

  /** Lets a subtask take what it has had read, and takes what it sends. */
  private void collect(AbstractStreamOperatorTestHarness<OutputRecord> subtask) throws Exception {
    for (var mail = subtask.getTaskMailbox().tryTake(0);
        mail.isPresent();
        mail = subtask.getTaskMailbox().tryTake(0)) {
      mail.get().run();
    }
    published.addAll(subtask.extractOutputValues());
    subtask.getOutput().clear();
    sealed.addAll(Harnesses.side(subtask, AggregateOperatorFactory.SEALED));
    if (subtask.getSideOutput(AggregateOperatorFactory.SEALED) != null) {
      subtask.getSideOutput(AggregateOperatorFactory.SEALED).clear();
    }
  }

  /** Number of keys that have something under a name of state. */
  long keysWith(String state) {
    long keys = 0;
    for (var subtask : subtasks) {
      KeyedStateBackend<?> stored = subtask.getOperator().getKeyedStateBackend();
      try (var found = stored.getKeys(state, VoidNamespace.INSTANCE)) {
        keys += found.count();
      }
    }
    return keys;
  }

  /** Entries in all state, on the heap alone. */
  int entries() {
    return subtasks.stream()
        .mapToInt(KeyedOneInputStreamOperatorTestHarness::numKeyedStateEntries)
        .sum();
  }

  @Override
  public void close() {
    for (var subtask : subtasks) {
      try {
        subtask.close();
      } catch (Exception e) {
        throw new IllegalStateException("a subtask does not close", e);
      }
    }
  }
}
