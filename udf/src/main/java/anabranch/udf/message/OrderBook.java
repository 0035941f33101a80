// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRule;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;

/** Writes orders and numbers them, segment by segment, without a gap. */
public final class OrderBook {

  private final long[] next;
  private Consumer<Order> output = order -> {};

  /** Set only while a round closes, so it is never stored. */
  private Long stepWeight;

  public OrderBook(int segments) {
    next = new long[segments];
  }

  public int segments() {
    return next.length;
  }

  public void connect(Consumer<Order> orders) {
    output = orders;
  }

  /**
   * Begins a round for a segment. Buffers are replaced by their mean whatever the reference and the
   * optimizer. The movement of parameters alone is measured.
   *
   * @param rule of this segment
   */
  public void begin(Segment segment, RoundTerms terms, AggregationRule rule) {
    boolean buffer = segment.role() == Role.BUFFER;
    output.accept(
        new Order.Begin(
            segment.index(),
            next(segment),
            new RoundTerms(
                rule,
                buffer ? new Sgd(1) : terms.optimizer(),
                buffer ? Reference.WEIGHTS : terms.reference(),
                buffer ? new TransformCode.Plain() : terms.transform(),
                terms.unitExponent(),
                terms.downlink(),
                segment.role() == Role.PARAMETER ? terms.probe() : null,
                terms.maskBits(),
                terms.bands(),
                buffer ? terms.wideBuffers() : null,
                buffer ? null : terms.uplink(),
                buffer ? null : terms.sparse(),
                terms.dampedDownlink(),
                buffer ? null : terms.lowRank(),
                buffer ? null : terms.wideParameters())));
  }

  /**
   * @param scale what the values are multiplied with, 0 to 1
   */
  public void fold(int segment, RecordId payload, long weight, double scale) {
    output.accept(new Order.Fold(segment, next[segment]++, payload, weight, scale));
  }

  /** Folds absolute values whose change from the current version is multiplied by {@code clip}. */
  public void foldClipped(int segment, RecordId payload, long weight, double scale, double clip) {
    output.accept(
        new Order.Fold(
            segment,
            next[segment]++,
            payload,
            weight,
            scale,
            clip < 1 ? Double.valueOf(clip) : null));
  }

  public void apply(int segment, RecordId payload, long version) {
    output.accept(new Order.Apply(segment, next[segment]++, payload, version));
  }

  public void load(int segment, RecordId payload, long version) {
    output.accept(new Order.Load(segment, next[segment]++, payload, version));
  }

  /**
   * Has the next version of a block made and published.
   *
   * @param next the block with its next number
   * @param fromVersion number of the version before
   * @param mixing how far what was folded moves the block
   * @param noise of a segment, null for none
   * @param sequence of the announcement that waits for it
   */
  public void close(
      List<Segment> segments,
      BlockVersion next,
      long fromVersion,
      Mixing mixing,
      Function<Segment, Order.Perturbation> noise,
      long sequence) {
    for (Segment segment : segments) {
      step(segment, mixing, noise.apply(segment), null);
      publish(segment, next, fromVersion, next.isWhole(), sequence);
    }
  }

  /**
   * Ends the round for one segment of a block that was not trained in full.
   *
   * @param untrained null if all of this segment was trained
   */
  public void step(Segment segment, Mixing mixing, Order.Perturbation noise, Untrained untrained) {
    Mixing own = segment.role() == Role.BUFFER ? mixing.ofBuffers() : mixing;
    output.accept(
        new Order.Step(segment.index(), next(segment), own, noise, untrained, null, stepWeight));
  }

  /** Has the following steps divide by this weight. With null, they add up those of their folds. */
  @Internal
  public void weighSteps(Long weight) {
    stepWeight = weight;
  }

  /**
   * Has such a segment published, with a delta if the version names a snapshot.
   *
   * @param next the block with its next number
   */
  public void publishTrained(
      Segment segment, BlockVersion next, long fromVersion, Untrained untrained, long sequence) {
    publishTrained(segment, next, fromVersion, untrained, sequence, false);
  }

  /** The same, optionally with a compressed delta. */
  @Internal
  public void publishTrained(
      Segment segment,
      BlockVersion next,
      long fromVersion,
      Untrained untrained,
      long sequence,
      boolean lossless) {
    output.accept(
        new Order.Publish(
            segment.index(),
            next(segment),
            sequence,
            next.version(),
            fromVersion,
            next.isWhole(),
            next.publishedAt(),
            untrained,
            next.snapshot() != null,
            lossless));
  }

  /**
   * @param payloads one of each update, in the order of client ids
   */
  public void compare(int segment, long planId, List<RecordId> payloads, long now) {
    output.accept(new Order.Compare(segment, next[segment]++, planId, payloads, now));
  }

  public void average(Segment segment, double share) {
    output.accept(new Order.Average(segment.index(), next(segment), share));
  }

  public void publishAverage(Segment segment, long modelVersion, int slot, long timestamp) {
    output.accept(
        new Order.PublishAverage(segment.index(), next(segment), modelVersion, slot, timestamp));
  }

  /** Has the exact sum of what was folded published without a checkpoint. */
  @Internal
  public void streamSum(int segment, int number) {
    output.accept(new Order.Step(segment, next[segment]++, null, null, null, number));
  }

  public void discard(int segment) {
    output.accept(new Order.Discard(segment, next[segment]++));
  }

  /** Has a block published whole under the version that it has. */
  public void republish(List<Segment> segments, BlockVersion block, long sequence) {
    segments.forEach(segment -> publish(segment, block, block.version(), true, sequence));
  }

  private void publish(
      Segment segment, BlockVersion block, long fromVersion, boolean whole, long sequence) {
    output.accept(
        new Order.Publish(
            segment.index(),
            next(segment),
            sequence,
            block.version(),
            fromVersion,
            whole,
            block.publishedAt()));
  }

  /** Has the model published as the best version. */
  public void publishBest(Segment segment, long modelVersion, int slot, long timestamp) {
    output.accept(
        new Order.PublishBest(segment.index(), next(segment), modelVersion, slot, timestamp));
  }

  /** Has the model replaced by a published segment. */
  public void rollBack(Segment segment, RecordId payload) {
    output.accept(new Order.RollBack(segment.index(), next(segment), payload, true));
  }

  /** Has the job's control variates of a segment discarded. */
  public void resetVariates(Segment segment) {
    output.accept(new Order.ResetVariates(segment.index(), next(segment)));
  }

  private long next(Segment segment) {
    return next[segment.index()]++;
  }

  public void write(DataOutput out) throws IOException {
    out.writeInt(next.length);
    for (long number : next) {
      out.writeLong(number);
    }
  }

  public static OrderBook read(DataInput in) throws IOException {
    OrderBook read = new OrderBook(in.readInt());
    for (int i = 0; i < read.next.length; i++) {
      read.next[i] = in.readLong();
    }
    return read;
  }
}
