// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.testkit;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Bitmap;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import anabranch.udf.payload.PayloadsOnHeap;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.segment.SegmentAggregator;
import anabranch.udf.segment.SegmentStore;
import anabranch.udf.state.Places;
import java.util.List;
import java.util.Map;

/** A model of one segment, and rounds of it: contributions go in, published values come out. */
public final class OneSegment {

  /** Fit for values to 2^16, weights to 1,000 and a hundred contributions. */
  public static final FixedPointGrid GRID = FixedPointGrid.of(16, 1_000, 100);

  private final SegmentEncoder encoder = new SegmentEncoder();
  private final int length;
  private final SegmentAggregator aggregator;
  private final PayloadsOnHeap log = new PayloadsOnHeap();
  private final SegmentStore store = new SegmentStore(Places.onHeap());
  private float[] published;
  private long order;
  private long offset;
  private long version;
  private Reference reference;

  /** Version 0 is loaded. */
  public OneSegment(float... initial) {
    length = initial.length;
    ModelManifest manifest =
        Segmenter.manifest(
            "one",
            Map.of(),
            4,
            List.of(
                new BlockShape(
                    "block", List.of(new TensorShape("w", List.of(length), Role.PARAMETER)))));
    aggregator = new SegmentAggregator(manifest, 1, 1, /* foldsAtOnce= */ true, new Payloads());
    RecordId id = send(dense(Reference.WEIGHTS, initial));
    give(new Order.Load(0, order++, id, 0));
  }

  public OneSegment begin(AggregationRule rule, ServerOptimizer optimizer, Reference of) {
    return begin(rule, optimizer, of, GRID);
  }

  public OneSegment begin(
      AggregationRule rule, ServerOptimizer optimizer, Reference of, FixedPointGrid grid) {
    reference = of;
    RoundTerms terms =
        new RoundTerms(
            rule,
            optimizer,
            of,
            new TransformCode.Plain(),
            grid.unitExponent(),
            null,
            null,
            0,
            null,
            null,
            null,
            null,
            false,
            null,
            null);
    give(new Order.Begin(0, order++, terms));
    return this;
  }

  /** A contribution of all elements. */
  public OneSegment fold(long weight, float... values) {
    return fold(weight, 1, values);
  }

  /** The same, scaled. */
  public OneSegment fold(long weight, double scale, float... values) {
    return fold(weight, scale, dense(reference, values));
  }

  /** A contribution of some elements. */
  public OneSegment foldSparse(long weight, int[] indices, float... values) {
    return fold(
        weight,
        1,
        SegmentEncoder.encodeSelected(
            0, reference, length, indices, values, new Bitmap(), new F32()));
  }

  private OneSegment fold(long weight, double scale, SegmentUpdate update) {
    give(new Order.Fold(0, order++, send(update), weight, scale));
    return this;
  }

  /** Ends the round: the model moves by the mean. */
  public float[] close() {
    return close(Mixing.MEAN);
  }

  /** Ends the round. */
  public float[] close(Mixing mixing) {
    give(new Order.Step(0, order++, mixing, null));
    version++;
    give(new Order.Publish(0, order++, version, version, version - 1, true, 0));
    return published;
  }

  private SegmentUpdate dense(Reference of, float... values) {
    return encoder.encode(0, values, 0, values.length, of, EncodingSettings.DENSE_F32, 0);
  }

  private RecordId send(SegmentUpdate update) {
    RecordId id = UpdateBuilder.id(offset++);
    log.remember(id, 0, List.of(update));
    return id;
  }

  private void give(Order next) {
    aggregator.receive(next, store, new Published());
  }

  private final class Published implements SegmentAggregator.Output {

    @Override
    public void publish(OutputRecord publication) {
      Bytes values = Records.decodeModelSegment(publication.value()).values();
      published = Models.floats(values);
    }

    @Override
    public void seal(Sealed segment) {}

    @Override
    public void miss(RecordId payload) {}
  }

  private final class Payloads implements SegmentAggregator.Payloads {

    @Override
    public SegmentPayload recall(RecordId id, int segment) {
      return log.recall(id, segment);
    }

    @Override
    public void release(RecordId id, int segment) {
      log.release(id, segment);
    }

    @Override
    public void read(RecordId id, int segment) {}
  }
}
