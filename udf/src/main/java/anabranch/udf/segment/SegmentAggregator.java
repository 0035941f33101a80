// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Internal;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.SegmentProgress;
import anabranch.udf.payload.SegmentPayload;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;

/**
 * The data plane: obeys each segment's orders. Payloads stay in the log; an order that names some
 * is kept, a few bytes, until they have been had. It has no timers and knows no policy, and after a
 * round nothing is left of it but the model, its progress, the round's terms, what clients lack of
 * the model, and what the server optimizer and the measurement of movement keep.
 *
 * <p>Where sums are cheap to reach, contributions are added up one by one as they are ordered.
 * Else, and under a rule that looks at all of them together, a segment takes them when the round
 * ends: only so many segments at a time, so that memory does not hold whole updates.
 *
 * <p>One aggregator serves any number of segments, each with a {@link SegmentStore} of its own. Not
 * for use by two threads.
 */
public final class SegmentAggregator {

  /** Where results go. */
  public interface Output {

    /** A record for the model, the deltas or the control topic. */
    void publish(OutputRecord publication);

    /** A record that is readable at once, and may be written again after a restart. */
    @Internal
    default void publishNow(OutputRecord publication) {
      publish(publication);
    }

    /** The word that a version of a segment is out, which follows the version itself. */
    void seal(Sealed segment);

    /** The word that a record which an order names is gone from the log. */
    void miss(RecordId payload);
  }

  /** Where payloads are had. */
  public interface Payloads {

    /** A payload that is at hand, or null. */
    SegmentPayload recall(RecordId id, int segment);

    /** Says that a payload has served its purpose. */
    void release(RecordId id, int segment);

    /** Has a payload read, which the aggregator receives later. */
    void read(RecordId id, int segment);
  }

  /** What a segment waits for. */
  private static final class Wait {
    /**
     * By payload, what is to be done with it in this order: it may be taken back and come again.
     */
    private final Map<RecordId, List<Order.Fold>> folds = new HashMap<>();

    private Gathering gathering;
    private long bytes;
  }

  /** Segments gather together as long as what they hold takes less than this, in bytes. */
  private static final long GATHERED_BYTES = 64L << 20;

  private final ModelManifest manifest;
  private final boolean foldsAtOnce;
  private final Payloads payloads;
  private final OpenSegment open;
  private final Map<Integer, Wait> waits = new HashMap<>();
  private final LinkedHashSet<Integer> turns = new LinkedHashSet<>();
  private long gatheredBytes;
  private long ordersWaiting;

  /**
   * @param manifest of the model
   * @param modelPartitions partitions of the model topic
   * @param deltasPartitions partitions of the deltas topic
   * @param foldsAtOnce whether sums are cheap to read and write, as on the heap
   */
  public SegmentAggregator(
      ModelManifest manifest,
      int modelPartitions,
      int deltasPartitions,
      boolean foldsAtOnce,
      Payloads payloads) {
    this.manifest = manifest;
    this.foldsAtOnce = foldsAtOnce;
    this.payloads = payloads;
    this.open =
        new OpenSegment(
            manifest, new SegmentPublisher(manifest, modelPartitions, deltasPartitions));
  }

  /** The order that began the round of the segment that was worked on last, or null. */
  public Order.Begin currentRound() {
    return open.currentRound();
  }

  /** Orders that wait for payloads, or behind others that do. */
  public long ordersWaiting() {
    return ordersWaiting;
  }

  /**
   * @param store of the order's segment
   * @throws IllegalStateException if the order's number was given before
   */
  public void receive(Order order, SegmentStore store, Output out) {
    long next = progress(store).nextOrder();
    if (order.number() < next) {
      throw new IllegalStateException(
          "order %s was repeated, segment %d expects number %d"
              .formatted(order, order.segment(), next));
    }
    store.orders.put(order.number(), order);
    ordersWaiting++;
    advance(order.segment(), store, out);
  }

  /**
   * A payload has been read.
   *
   * @param payload null if its record is gone from the log
   * @param store of the segment
   */
  public void receive(
      RecordId id, int segment, SegmentPayload payload, SegmentStore store, Output out) {
    Wait wait = waitOf(segment);
    List<Order.Fold> folds = wait.folds.remove(id);
    boolean gathers = folds == null && wait.gathering != null && wait.gathering.awaits(id);
    if (folds == null && !gathers) {
      // The round was discarded meanwhile.
      return;
    }
    if (payload == null) {
      out.miss(id);
    }
    SegmentProgress current = progress(store);
    open.begin(store, current.tally(), out);
    if (gathers) {
      gather(wait.gathering, id, payload);
    } else {
      folds.forEach(fold -> fold(fold, payload, store));
    }
    store.progress.put(new SegmentProgress(current.nextOrder(), open.end()));
    if (gathers ? wait.gathering.isComplete() : wait.folds.isEmpty()) {
      advance(segment, store, out);
    }
  }

  /** Takes up what a segment's restored state leaves to do. */
  public void resume(int segment, SegmentStore store, Output out) {
    List<Order> undone = store.orders.values();
    ordersWaiting += undone.size();
    SegmentProgress current = progress(store);
    if (!undone.isEmpty()) {
      open.begin(store, current.tally(), out);
      for (Order.Fold fold : foldsBefore(current.nextOrder(), undone)) {
        if (foldsAtOnce && open.addsUp()) {
          foldOrRead(fold, store);
        }
      }
      store.progress.put(new SegmentProgress(current.nextOrder(), open.end()));
      advance(segment, store, out);
    }
  }

  /** A segment whose turn to gather has come, and which is to {@link #goOn} now. */
  public OptionalInt nextTurn() {
    if (turns.isEmpty() || gatheredBytes >= GATHERED_BYTES) {
      return OptionalInt.empty();
    }
    int segment = turns.iterator().next();
    turns.remove(segment);
    return OptionalInt.of(segment);
  }

  /** Lets a segment whose turn has come obey what it can. */
  public void goOn(int segment, SegmentStore store, Output out) {
    advance(segment, store, out);
  }

  private static SegmentProgress progress(SegmentStore store) {
    SegmentProgress stored = store.progress.get();
    return stored == null ? SegmentProgress.START : stored;
  }

  private Wait waitOf(int segment) {
    return waits.computeIfAbsent(segment, index -> new Wait());
  }

  private static List<Order.Fold> foldsBefore(long number, List<Order> undone) {
    List<Order.Fold> folds = new ArrayList<>();
    for (Order order : undone) {
      if (order instanceof Order.Fold fold && fold.number() < number) {
        folds.add(fold);
      }
    }
    return folds;
  }

  /** Obeys all orders that need not wait. */
  private void advance(int segment, SegmentStore store, Output out) {
    SegmentProgress current = progress(store);
    long next = current.nextOrder();
    Order order = store.orders.get(next);
    if (order == null) {
      return;
    }
    open.begin(store, current.tally(), out);
    while (order != null) {
      if (order instanceof Order.Fold fold) {
        if (foldsAtOnce && open.addsUp()) {
          foldOrRead(fold, store);
        } else if (fold.weight() < 0) {
          cancel(fold, store);
        }
      } else if (order instanceof Order.Compare && isDiscarded(next, store)) {
        endGathering(waitOf(segment), store);
        done(order, store);
      } else if (isReady(order, store)) {
        Wait wait = waitOf(segment);
        open.obey(order, wait.gathering);
        endGathering(wait, store);
        done(order, store);
      } else {
        break;
      }
      next++;
      order = store.orders.get(next);
    }
    store.progress.put(new SegmentProgress(next, open.end()));
  }

  private void done(Order order, SegmentStore store) {
    store.orders.remove(order.number());
    ordersWaiting--;
  }

  /** Forgets a fold that has not been obeyed and is to be taken back; one that has been stays. */
  private void cancel(Order.Fold back, SegmentStore store) {
    for (Order.Fold fold : foldsBefore(back.number(), store.orders.values())) {
      if (fold.payload().equals(back.payload())) {
        done(fold, store);
        done(back, store);
      }
    }
  }

  private void foldOrRead(Order.Fold fold, SegmentStore store) {
    Map<RecordId, List<Order.Fold>> folds = waitOf(fold.segment()).folds;
    List<Order.Fold> waiting = folds.get(fold.payload());
    if (waiting != null) {
      Order.Fold last = waiting.get(waiting.size() - 1);
      if (!fold.undoes(last)) {
        waiting.add(fold);
        return;
      }
      // It is taken back before it was had.
      done(last, store);
      done(fold, store);
      waiting.remove(last);
      if (waiting.isEmpty()) {
        folds.remove(fold.payload());
      }
      return;
    }
    SegmentPayload payload = recall(fold.payload(), fold.segment());
    if (payload == null) {
      folds.put(fold.payload(), new ArrayList<>(List.of(fold)));
      payloads.read(fold.payload(), fold.segment());
    } else {
      fold(fold, payload, store);
    }
  }

  private SegmentPayload recall(RecordId id, int segment) {
    return id.isUnchanged() ? open.unchanged(id, segment) : payloads.recall(id, segment);
  }

  private void fold(Order.Fold fold, SegmentPayload payload, SegmentStore store) {
    if (payload == null) {
      open.lose();
    } else {
      open.fold(fold, payload);
      payloads.release(fold.payload(), fold.segment());
    }
    done(fold, store);
  }

  /** Whether a round's comparison is not wanted any more. */
  private static boolean isDiscarded(long comparison, SegmentStore store) {
    long next = comparison + 1;
    Order order = store.orders.get(next);
    while (order instanceof Order.Fold || order instanceof Order.Compare) {
      next++;
      order = store.orders.get(next);
    }
    return order instanceof Order.Discard;
  }

  /** Whether all that comes before the order is done, and what it needs is there. */
  private boolean isReady(Order order, SegmentStore store) {
    Wait wait = waitOf(order.segment());
    if (order instanceof Order.Discard) {
      wait.folds.clear();
      foldsBefore(order.number(), store.orders.values()).forEach(fold -> done(fold, store));
      return true;
    }
    if (!wait.folds.isEmpty()) {
      return false;
    }
    if (wait.gathering == null) {
      return beginGathering(order, wait, store);
    }
    return wait.gathering.isComplete();
  }

  /** Returns whether all that the order needs is at hand. */
  private boolean beginGathering(Order order, Wait wait, SegmentStore store) {
    List<Order.Fold> folds = List.of();
    List<RecordId> needed = List.of();
    if (order instanceof Order.Load load) {
      needed = List.of(load.payload());
    } else if (order instanceof Order.RollBack back) {
      needed = List.of(back.payload());
    } else if (order instanceof Order.Apply apply) {
      needed = List.of(apply.payload());
    } else if (order instanceof Order.Compare compare) {
      needed = compare.payloads();
    } else if (order instanceof Order.Step && !(foldsAtOnce && open.addsUp())) {
      folds = foldsBefore(order.number(), store.orders.values());
      needed = folds.stream().map(Order.Fold::payload).distinct().toList();
    }
    if (needed.isEmpty()) {
      return true;
    }
    boolean light =
        order instanceof Order.Load
            || order instanceof Order.RollBack
            || order instanceof Order.Apply;
    if (!light && gatheredBytes >= GATHERED_BYTES) {
      turns.add(order.segment());
      return false;
    }
    wait.gathering = new Gathering(order, folds, needed);
    wait.bytes = light ? 0 : gatheredBytes(order, needed.size());
    gatheredBytes += wait.bytes;
    for (RecordId id : needed) {
      SegmentPayload payload = recall(id, order.segment());
      if (payload == null) {
        payloads.read(id, order.segment());
      } else {
        gather(wait.gathering, id, payload);
      }
    }
    return wait.gathering.isComplete();
  }

  private long gatheredBytes(Order order, int needed) {
    long length = manifest.segments().get(order.segment()).length();
    boolean sum = order instanceof Order.Step && open.addsUp();
    return sum ? Long.BYTES * length : Float.BYTES * length * needed;
  }

  private void gather(Gathering gathering, RecordId id, SegmentPayload payload) {
    if (payload != null) {
      open.gather(gathering, payload);
    } else if (gathering.order instanceof Order.Step || gathering.order instanceof Order.RollBack) {
      gathering.come(id);
      gathering.lost = true;
    } else if (!(gathering.order instanceof Order.Compare)) {
      throw new IllegalStateException(
          ("record %s, which segment %d needs, is missing from the model topic: start"
                  + " the job without its state")
              .formatted(id, gathering.order.segment()));
    }
    // A comparison cannot do without; the round will be discarded.
  }

  private void endGathering(Wait wait, SegmentStore store) {
    if (wait.gathering != null) {
      if (!(wait.gathering.order instanceof Order.Compare)) {
        int segment = wait.gathering.order.segment();
        wait.gathering.payloads.forEach(id -> payloads.release(id, segment));
      }
      wait.gathering.folds.forEach(fold -> done(fold, store));
      gatheredBytes -= wait.bytes;
      wait.gathering = null;
    }
  }
}
