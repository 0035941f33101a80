// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.InfiniteBuffers;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.aggregation.rule.CoordinateCountMean;
import anabranch.udf.aggregation.rule.Median;
import anabranch.udf.aggregation.rule.TrimmedMean;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.segment.SegmentAggregator;
import anabranch.udf.segment.SegmentStore;
import anabranch.udf.state.Places;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.UpdateBuilder;
import java.math.BigDecimal;
import java.math.MathContext;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs rounds through the aggregator on a model of one parameter and one buffer segment. */
class AnyMagnitudeTest {
  private static final int PARAMETERS = 0;
  private static final int BUFFERS = 1;
  private static final int LENGTH = 6;
  private static final float INF = Float.POSITIVE_INFINITY;
  private static final ModelManifest MANIFEST =
      new ModelManifest(
          "own",
          Map.of(),
          4,
          List.of(
              new Block(
                  0,
                  "model",
                  List.of(
                      new Tensor("a", List.of(3), Role.PARAMETER, 0),
                      new Tensor("b", List.of(3), Role.PARAMETER, 3),
                      new Tensor("stats", List.of(LENGTH), Role.BUFFER, LENGTH)))),
          List.of(
              new Segment(0, 0, Role.PARAMETER, 0, LENGTH),
              new Segment(1, 0, Role.BUFFER, LENGTH, LENGTH)));

  private record Update(long weight, Double clip, float... values) {}

  /** One segment, loaded with a version and in an open round. */
  private static final class Round implements SegmentAggregator.Payloads, SegmentAggregator.Output {
    private final Map<RecordId, SegmentPayload> log = new HashMap<>();
    private final SegmentStore store = new SegmentStore(Places.onHeap());
    private final SegmentAggregator aggregator;
    private final int segment;
    private long number;
    private float[] published;
    private double squaredChange;

    Round(int segment, AggregationRule rule, boolean foldsAtOnce, float... model) {
      this.segment = segment;
      aggregator = new SegmentAggregator(MANIFEST, 1, 1, foldsAtOnce, this);
      obey(new Order.Load(segment, number++, store(Reference.WEIGHTS, model), 0));
      obey(
          new Order.Begin(
              segment,
              number++,
              new RoundTerms(
                  rule,
                  new Sgd(1),
                  reference(),
                  new TransformCode.Plain(),
                  FixedPointGrid.of(2, 1 << 20, 8).unitExponent(),
                  null,
                  null,
                  0,
                  new Bands(FixedPointGrid.productBits(8), true),
                  null,
                  null,
                  null,
                  false,
                  null,
                  null)));
    }

    private Reference reference() {
      return segment == BUFFERS ? Reference.WEIGHTS : Reference.DELTA;
    }

    private void obey(Order order) {
      aggregator.receive(order, store, this);
    }

    private RecordId store(Reference reference, float[] values) {
      RecordId id = UpdateBuilder.id(number);
      log.put(
          id,
          new SegmentPayload(
              id,
              new SegmentUpdate(
                  segment,
                  reference,
                  LENGTH,
                  new Dense(),
                  Bytes.EMPTY,
                  new F32(),
                  Bytes.ofFloats(values))));
      return id;
    }

    RecordId fold(Update update) {
      RecordId id = store(reference(), update.values());
      obey(new Order.Fold(segment, number++, id, update.weight(), 1, update.clip()));
      return id;
    }

    float[] close(List<Update> updates) {
      updates.forEach(this::fold);
      obey(new Order.Step(segment, number++, Mixing.MEAN, null));
      obey(new Order.Publish(segment, number++, 1, 1, 0, true, 0));
      return published;
    }

    @Override
    public SegmentPayload recall(RecordId id, int index) {
      return log.get(id);
    }

    @Override
    public void release(RecordId id, int index) {}

    @Override
    public void read(RecordId id, int index) {
      throw new AssertionError("not stored: " + id);
    }

    @Override
    public void publish(OutputRecord record) {
      published = Models.floats(Records.decodeModelSegment(record.value()).values());
    }

    @Override
    public void seal(Sealed sealed) {
      squaredChange = sealed.squaredChange();
    }

    @Override
    public void miss(RecordId payload) {
      throw new AssertionError("lost: " + payload);
    }
  }

  private static Update randomUpdate(Random random, int segment) {
    float[] values = new float[LENGTH];
    double scale = 0;
    for (int i = 0; i < LENGTH; i++) {
      scale = segment == BUFFERS || i % 3 == 0 ? Math.pow(10, random.nextInt(-30, 18)) : scale;
      values[i] = (float) (scale * random.nextDouble(0.5, 1));
    }
    return new Update(1 + random.nextInt(1 << random.nextInt(21)), null, values);
  }

  @ParameterizedTest
  @ValueSource(ints = {PARAMETERS, BUFFERS})
  void meanIsExactAtEveryScaleAndInEveryOrder(int segment) {
    Random random = new Random(segment);
    for (int trial = 0; trial < 300; trial++) {
      List<Update> updates = new ArrayList<>();
      for (int left = 1 + random.nextInt(7); left > 0; left--) {
        updates.add(randomUpdate(random, segment));
      }
      float[] result =
          new Round(segment, new WeightedMean(), true, new float[LENGTH]).close(updates);

      BigDecimal total = BigDecimal.valueOf(updates.stream().mapToLong(Update::weight).sum());
      for (int i = 0; i < LENGTH; i++) {
        BigDecimal sum = BigDecimal.ZERO;
        for (Update update : updates) {
          sum =
              sum.add(
                  new BigDecimal(update.values()[i]).multiply(BigDecimal.valueOf(update.weight())));
        }
        double exact = sum.divide(total, MathContext.DECIMAL128).doubleValue();
        assertThat((double) result[i]).isCloseTo(exact, within(0.75 * Math.ulp((float) exact)));
      }

      Collections.shuffle(updates, random);
      Round other = new Round(segment, new WeightedMean(), trial % 2 == 0, new float[LENGTH]);
      Update undone = randomUpdate(random, segment);
      RecordId id = other.fold(undone);
      other.obey(new Order.Fold(segment, other.number++, id, -undone.weight(), 1));
      assertThat(other.close(updates)).containsExactly(result);
    }
  }

  @Test
  void constantsKeepTheirBitsWhateverIsClipped() {
    float[] model = {1, -1e9f, -INF, INF, -Float.MAX_VALUE, 3e-41f};
    float[] sent = InfiniteBuffers.saturated(model);
    for (AggregationRule rule :
        List.of(
            new WeightedMean(), new CoordinateCountMean(), new Median(), new TrimmedMean(0.2))) {
      Round round = new Round(BUFFERS, rule, true, model);
      assertThat(
              round.close(
                  List.of(
                      new Update(7, null, sent),
                      new Update(5000, 0.003, sent),
                      new Update(3, 0.5, sent))))
          .as("%s", rule)
          .containsExactly(model);
      assertThat(round.squaredChange).isZero();
    }
  }

  @Test
  void clippingScalesTheChangeFromTheCurrentVersion() {
    float[] result =
        new Round(BUFFERS, new WeightedMean(), true, 100, 100, 100, -INF, 0, 0)
            .close(
                List.of(
                    new Update(1, null, 100, 108, 100, 4, -Float.MAX_VALUE, 0),
                    new Update(3, 0.25, 100, 100, 116, -Float.MAX_VALUE, -Float.MAX_VALUE, 0)));
    assertThat(result).startsWith(100, 102, 103);
    assertThat(result[3]).as("an infinity that a site changed").isFinite();
    assertThat(result[4]).as("never becomes infinite").isFinite();
  }
}
