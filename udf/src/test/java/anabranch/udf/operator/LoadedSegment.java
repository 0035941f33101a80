// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Mixing;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.UpdateBuilder;
import java.util.function.Supplier;
import org.apache.flink.runtime.checkpoint.OperatorSubtaskState;
import org.apache.flink.runtime.state.StateBackend;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;

/**
 * Segment 4, which has two elements, in an operator that has loaded version 0 of it, [4, 4.125];
 * the orders that it is given have its numbers in sequence.
 */
final class LoadedSegment implements AutoCloseable {

  static final int SEGMENT = 4;

  /** Of the grid on which rounds are summed. */
  static final int Q = -20;

  /** The operator, and what came out of it. */
  final AggregateStage stage;

  private long nextOrder;

  LoadedSegment() throws Exception {
    this(true);
  }

  LoadedSegment(boolean foldsAtOnce) throws Exception {
    this(HashMapStateBackend::new, foldsAtOnce);
  }

  LoadedSegment(Supplier<StateBackend> backend, boolean foldsAtOnce) throws Exception {
    stage = new AggregateStage(backend, foldsAtOnce);
    SegmentPayload initial = Models.payload(SEGMENT, 0, 0);
    stage.payload(initial);
    stage.order(new Order.Load(SEGMENT, nextOrder(), initial.id(), 0));
    begin(Reference.DELTA, null);
  }

  /** The number that the next order must have, each given once. */
  long nextOrder() {
    return nextOrder++;
  }

  /** A client's change comes, at this place of the log. */
  void payload(long offset, float... values) throws Exception {
    stage.payload(new SegmentPayload(UpdateBuilder.id(offset), dense(values)));
  }

  /** A round begins, whose versions are published whole alone if there is no encoding. */
  void begin(Reference reference, EncodingSettings downlink) throws Exception {
    begin(reference, downlink, new Sgd(1), Q);
  }

  void begin(
      Reference reference, EncodingSettings downlink, ServerOptimizer optimizer, int unitExponent)
      throws Exception {
    begin(new WeightedMean(), reference, downlink, optimizer, unitExponent);
  }

  void begin(
      AggregationRule rule,
      Reference reference,
      EncodingSettings downlink,
      ServerOptimizer optimizer,
      int unitExponent)
      throws Exception {
    stage.order(
        new Order.Begin(
            SEGMENT,
            nextOrder(),
            new RoundTerms(
                rule,
                optimizer,
                reference,
                new TransformCode.Plain(),
                unitExponent,
                downlink,
                null,
                0,
                null,
                null,
                null,
                null,
                false,
                null,
                null)));
  }

  /** The order to fold what lies, or will lie, at this place of the log. */
  void fold(long offset, long weight) throws Exception {
    stage.order(new Order.Fold(SEGMENT, nextOrder(), UpdateBuilder.id(offset), weight, 1));
  }

  /** The orders to end a round, whose version is published whole at least. */
  void closeRound(long sequence, long version) throws Exception {
    closeRound(sequence, version, true);
  }

  void closeRound(long sequence, long version, boolean whole) throws Exception {
    stage.order(new Order.Step(SEGMENT, nextOrder(), Mixing.MEAN, null));
    publish(sequence, version, whole);
  }

  void publish(long sequence, long version, boolean whole) throws Exception {
    stage.order(new Order.Publish(SEGMENT, nextOrder(), sequence, version, version - 1, whole, 99));
  }

  /** The operator's state, and the number of the order that follows it. */
  record Checkpoint(OperatorSubtaskState state, long nextOrder) {}

  Checkpoint checkpoint() throws Exception {
    return new Checkpoint(stage.snapshot(), nextOrder);
  }

  void restore(Checkpoint checkpoint) throws Exception {
    stage.restore(checkpoint.state());
    nextOrder = checkpoint.nextOrder();
  }

  /** Other values are loaded. */
  void reload(float... values) throws Exception {
    RecordId id = UpdateBuilder.id(1_000 + nextOrder);
    stage.payload(new SegmentPayload(id, dense(values)));
    stage.order(new Order.Load(SEGMENT, nextOrder(), id, 0));
  }

  /** Of a version that was published whole. */
  float[] values(int publication) {
    return Models.floats(
        Records.decodeModelSegment(stage.published.get(publication).value()).values());
  }

  private static SegmentUpdate dense(float... values) {
    return new SegmentUpdate(
        SEGMENT,
        Reference.DELTA,
        2,
        new Dense(),
        Bytes.EMPTY,
        new F32(),
        Bytes.of(Models.bytes(values)));
  }

  @Override
  public void close() {
    stage.close();
  }
}
