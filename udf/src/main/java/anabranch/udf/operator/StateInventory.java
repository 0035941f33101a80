// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.state.MapState;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.runtime.state.CheckpointableKeyedStateBackend;
import org.apache.flink.runtime.state.KeyGroupRange;
import org.apache.flink.runtime.state.KeyGroupRangeAssignment;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.InternalTimerService;

/**
 * Detects restored state whose keys or timers are not those that were stored. Values have their own
 * checksums, but a damaged key would make an intact value disappear or belong to another segment.
 *
 * <p>For each state and key group, the inventory holds the sum of the hashes of all keys. The sums
 * are updated with every insertion and removal, so a checkpoint scans nothing. They are union
 * state, so any subtask can check its key groups after rescaling. State from a release without an
 * inventory is taken as it is.
 */
final class StateInventory {

  private static final String TIMERS = "timers";

  /** Operators create their places in {@code open}, from a context that does not lead here. */
  private static final ThreadLocal<StateInventory> OPENING = new ThreadLocal<>();

  private final AbstractStreamOperator<?> operator;
  private final int keyGroups;
  private final ListState<long[][]> stored;

  /** The rows of all subtasks. A row has a sum for each key group, then the hash of its name. */
  private final List<long[]> restored = new ArrayList<>();

  /** Changed in place while they are in state; a snapshot copies them. */
  private final List<long[]> rows = new ArrayList<>();

  private InternalTimerService<?> timerService;
  private Keys timers;

  /** Call this once the operator's state has been restored. */
  StateInventory(AbstractStreamOperator<?> operator) throws Exception {
    this.operator = operator;
    keyGroups = operator.getRuntimeContext().getTaskInfo().getMaxNumberOfParallelSubtasks();
    stored =
        operator
            .getOperatorStateBackend()
            .getUnionListState(
                new ListStateDescriptor<>("inventory", FlinkPlaces.checked(long[][].class)));
    stored.get().forEach(subtask -> restored.addAll(List.of(subtask)));
  }

  /** The inventory of the operator that this thread is opening, or null. */
  static StateInventory ofOpeningOperator() {
    return OPENING.get();
  }

  /** Opens the operator, and checks each state that it asks for. */
  Object open(Callable<Object> opening) throws Exception {
    OPENING.set(this);
    try {
      return opening.call();
    } finally {
      OPENING.remove();
    }
  }

  /** Checks the restored keys of a value state, and tracks them from now on. */
  Keys ofValue(String name, ValueState<?> state) throws Exception {
    Keys keys = new Keys(name);
    for (Integer key : keysOf(name)) {
      keys.requireOwn(key);
      operator.setCurrentKey(key);
      keys.requireFound(state.value());
      keys.present.add(key);
      keys.count(key, 0L, 1);
    }
    return checked(keys);
  }

  /** Checks the restored keys of a map state, and tracks them from now on. */
  <K> Keys ofEntries(String name, MapState<K, ?> state) throws Exception {
    Keys keys = new Keys(name);
    for (Integer key : keysOf(name)) {
      keys.requireOwn(key);
      operator.setCurrentKey(key);
      for (K entry : state.keys()) {
        keys.requireFound(state.get(entry));
        keys.count(key, entry, 1);
      }
    }
    return checked(keys);
  }

  /** Checks the restored timers, and includes them from now on. */
  void checkTimers(InternalTimerService<?> service) throws Exception {
    timerService = service;
    timers = new Keys(TIMERS);
    countTimers();
    checked(timers);
  }

  /** Call this before every snapshot. Timers are few, and Flink removes them without telling. */
  void countTimers() throws Exception {
    if (timers != null) {
      Arrays.fill(timers.row, 0, keyGroups, 0);
      timerService.forEachProcessingTimeTimer((namespace, time) -> timers.added(time));
    }
  }

  private List<Integer> keysOf(String name) {
    try (Stream<Integer> keys =
        operator.<Integer>getKeyedStateBackend().getKeys(name, VoidNamespace.INSTANCE)) {
      return keys.toList();
    }
  }

  private KeyGroupRange ownKeyGroups() {
    return ((CheckpointableKeyedStateBackend<?>) operator.getKeyedStateBackend())
        .getKeyGroupRange();
  }

  private Keys checked(Keys keys) throws Exception {
    List<long[]> expected =
        restored.stream().filter(row -> row[keyGroups] == keys.row[keyGroups]).toList();
    for (int group : ownKeyGroups()) {
      if (!expected.isEmpty()
          && expected.stream().mapToLong(row -> row[group]).sum() != keys.row[group]) {
        throw keys.damaged();
      }
    }
    rows.add(keys.row);
    stored.update(List.<long[][]>of(rows.toArray(long[][]::new)));
    return keys;
  }

  /** The finalizer of SplitMix64. Stored sums depend on it, so it must never change. */
  private static long mix(long value) {
    long z = (value ^ value >>> 30) * 0xbf58476d1ce4e5b9L;
    z = (z ^ z >>> 27) * 0x94d049bb133111ebL;
    return z ^ z >>> 31;
  }

  /** The keys of one state. Its methods refer to the operator's current key. */
  final class Keys {
    private final String name;
    private final long[] row = new long[keyGroups + 1];

    /** Of a value state. Asking RocksDB instead would read the whole value. */
    private final Set<Integer> present = new HashSet<>();

    private Keys(String name) {
      this.name = name;
      row[keyGroups] = name.hashCode();
    }

    /** Notes whether a value state now has a value. */
    void setPresent(boolean now) {
      Integer key = (Integer) operator.getCurrentKey();
      if (now ? present.add(key) : present.remove(key)) {
        count(key, 0L, now ? 1 : -1);
      }
    }

    void added(Object entry) {
      count((Integer) operator.getCurrentKey(), entry, 1);
    }

    void removed(Object entry) {
      count((Integer) operator.getCurrentKey(), entry, -1);
    }

    private void count(int key, Object entry, int sign) {
      long hash = entry instanceof Number number ? number.longValue() : entry.toString().hashCode();
      row[requireOwn(key)] += sign * mix(mix(key + 0x9e3779b97f4a7c15L) + hash);
    }

    private int requireOwn(int key) {
      int group = KeyGroupRangeAssignment.assignToKeyGroup(key, keyGroups);
      if (!ownKeyGroups().contains(group)) {
        throw damaged();
      }
      return group;
    }

    /**
     * A savepoint stores a key group with each key, and a null marker with each map entry. If
     * either is damaged, Flink still lists the key but finds no value. The lookup also makes
     * RocksDB verify the value before a new checkpoint can copy it.
     */
    private void requireFound(Object value) {
      if (value == null) {
        throw new SuppressRestartsException(
            UnreadableStateException.damaged(
                "a value of the state '%s' is missing".formatted(name), null));
      }
    }

    private SuppressRestartsException damaged() {
      return new SuppressRestartsException(
          UnreadableStateException.damaged(
              "the keys of the state '%s' do not match their checksum".formatted(name), null));
    }
  }
}
