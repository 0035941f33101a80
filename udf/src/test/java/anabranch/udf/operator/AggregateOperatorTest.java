// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static anabranch.udf.operator.LoadedSegment.Q;
import static anabranch.udf.operator.LoadedSegment.SEGMENT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.ModelSegment;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.stage.freezing.Movement;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.UpdateBuilder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** One segment through its orders. */
class AggregateOperatorTest {

  private LoadedSegment segment;

  @BeforeEach
  void load() throws Exception {
    segment = new LoadedSegment();
  }

  @AfterEach
  void close() {
    segment.close();
  }

  /** McMahan et al., arXiv 1602.05629: deltas [1, 2] and [3, -2] of 10 and 30 samples. */
  @Test
  void closePublishesTheModelMovedByTheWeightedMean() throws Exception {
    segment.payload(1, 1, 2);
    segment.fold(1, 10);
    segment.fold(2, 30);
    segment.payload(2, 3, -2);
    segment.closeRound(7, 5);

    OutputRecord record = segment.stage.published.get(0);
    float[] expected = {4 + 2.5f, 4.125f - 1};
    assertThat(Records.decodeModelSegment(record.value()))
        .isEqualTo(new ModelSegment(2, SEGMENT, 5, Bytes.of(Models.bytes(expected))));
    assertThat(new String(record.key(), StandardCharsets.UTF_8)).isEqualTo("2/4/1");
    assertThat(record.topic()).isEqualTo(Topic.MODEL);
    assertThat(record.partition()).isZero();
    assertThat(record.timestamp()).isEqualTo(99);
    assertThat(segment.stage.sealed)
        .containsExactly(
            new Sealed(SEGMENT, 7, 5, Models.digest(expected), 2.5 * 2.5 + 1, null, false));
  }

  @Test
  void movementOfTheNewestVersionsIsMeasuredAcrossARestart() throws Exception {
    int body = 2;
    AggregateStage parameters = new AggregateStage(HashMapStateBackend::new, true);
    parameters.payload(Models.payload(body, 0, 0));
    parameters.order(new Order.Load(body, 0, Models.payload(body, 0, 0).id(), 0));
    parameters.order(beginOfBody(1, new RoundTerms.Probe(5, 2)));
    float[] steps = {1, 1, -1};
    for (int round = 0; round < steps.length; round++) {
      float[] delta = {steps[round], steps[round], steps[round], 1};
      RecordId id = UpdateBuilder.id(round);
      parameters.payload(
          new SegmentPayload(
              id,
              new SegmentUpdate(
                  body,
                  Reference.DELTA,
                  4,
                  new Dense(),
                  Bytes.EMPTY,
                  new F32(),
                  Bytes.of(Models.bytes(delta)))));
      parameters.order(new Order.Fold(body, 2 + 3L * round, id, 10, 1));
      closeBody(parameters, 3 + 3L * round);
      parameters.restart(1);
    }

    assertThat(parameters.sealed)
        .extracting(Sealed::movement)
        .containsExactly(new Movement(4, 4, 1), new Movement(8, 8, 2), new Movement(2, 8, 2));
    assertThat(parameters.keysWith("trace")).isEqualTo(1);
    parameters.order(beginOfBody(11, null));
    closeBody(parameters, 12);
    assertThat(parameters.sealed.get(3).movement()).isNull();
    assertThat(parameters.keysWith("trace")).as("nobody asks any more").isZero();
    parameters.close();
  }

  private static Order.Begin beginOfBody(long number, RoundTerms.Probe probe) {
    return new Order.Begin(
        2,
        number,
        new RoundTerms(
            new WeightedMean(),
            new Sgd(1),
            Reference.DELTA,
            new TransformCode.Plain(),
            Q,
            null,
            probe,
            0,
            null,
            null,
            null,
            null,
            false,
            null,
            null));
  }

  private static void closeBody(AggregateStage stage, long number) throws Exception {
    stage.order(new Order.Step(2, number, Mixing.MEAN, null));
    stage.order(new Order.Publish(2, number + 1, number, number, number - 1, true, 99));
  }

  @Test
  void nextRoundBeginsFromThePublishedValuesWithAnEmptySum() throws Exception {
    for (long version = 1; version <= 2; version++) {
      segment.payload(version, 1, 1);
      segment.fold(version, 10);
      segment.closeRound(version, version);
    }

    assertThat(segment.values(1)).containsExactly(6, 6.125f);
  }

  /** As asynchronous rounds do, which publish less often than they move the model. */
  @Test
  void severalStepsBeforeAPublicationAddUp() throws Exception {
    for (long update = 1; update <= 3; update++) {
      segment.payload(update, 1, -1);
      segment.fold(update, 10);
      segment.stage.order(new Order.Step(SEGMENT, segment.nextOrder(), Mixing.MEAN, null));
      segment.stage.restart(1);
    }
    assertThat(segment.stage.published).isEmpty();
    segment.publish(1, 1, true);

    assertThat(segment.values(0)).containsExactly(7, 1.125f);
    assertThat(segment.stage.sealed.get(0).squaredChange()).isEqualTo(18);
    assertThat(segment.stage.keysWith("published")).isZero();
  }

  @Test
  void roundWithoutAContributionPublishesTheOldValuesUnderTheNewVersion() throws Exception {
    segment.closeRound(1, 1);

    assertThat(segment.values(0)).containsExactly(4, 4.125f);
    assertThat(Records.decodeModelSegment(segment.stage.published.get(0).value()).version())
        .isEqualTo(1);
    assertThat(segment.stage.sealed.get(0).squaredChange()).isZero();
  }

  @Test
  void versionThatDivergedCanBeLoadedAgain() throws Exception {
    segment.reload(Float.MAX_VALUE, -Float.MAX_VALUE);
    segment.begin(
        Reference.DELTA, null, new Sgd(1_000_000), FixedPointGrid.of(64, 1, 1).unitExponent());
    for (long version = 1; version <= 2; version++) {
      segment.payload(version, 0x1p64f, -0x1p64f);
      segment.fold(version, 1);
      segment.closeRound(version, version);
    }
    float[] diverged = segment.values(1);
    assertThat(diverged).containsExactly(Float.MAX_VALUE, -Float.MAX_VALUE);

    segment.stage.published.clear();
    segment.reload(diverged);
    segment.closeRound(3, 3);

    assertThat(segment.values(0)).containsExactly(diverged);
  }

  @Test
  void modelThatIsNotFiniteIsRefusedWithItsPlace() {
    assertThatThrownBy(() -> segment.reload(1, Float.NaN))
        .hasStackTraceContaining("segment 4 of the announced model")
        .hasStackTraceContaining("value 1 is NaN");
  }

  @Test
  void discardForgetsTheRound() throws Exception {
    segment.payload(1, 100, 100);
    segment.fold(1, 10);
    segment.stage.order(new Order.Discard(SEGMENT, segment.nextOrder()));
    segment.closeRound(1, 1);

    assertThat(segment.values(0)).containsExactly(4, 4.125f);
  }

  @Test
  void republishRepeatsTheBytes() throws Exception {
    segment.payload(1, 1, 1);
    segment.fold(1, 10);
    segment.closeRound(1, 1);
    segment.publish(2, 1, true);

    assertThat(segment.stage.published.get(1).value())
        .isEqualTo(segment.stage.published.get(0).value());
    assertThat(segment.stage.published.get(1).key())
        .isEqualTo(segment.stage.published.get(0).key());
    assertThat(segment.stage.sealed.get(1).sequence()).isEqualTo(2);
    assertThat(segment.stage.sealed.get(1).digest())
        .isEqualTo(segment.stage.sealed.get(0).digest());
  }

  @Test
  void orderWaitsForItsPayloadAndHoldsUpAllButFolds() throws Exception {
    segment.payload(2, 3, 3);
    segment.fold(1, 10);
    segment.fold(2, 10);
    segment.closeRound(1, 1);
    assertThat(segment.stage.published).isEmpty();
    assertThat(segment.stage.keysWith("orders")).isEqualTo(1);
    assertThat(segment.stage.keysWith("sums")).as("the second fold did not wait").isEqualTo(1);

    segment.stage.restart(2);
    segment.payload(1, 1, 1);

    assertThat(segment.values(0)).containsExactly(6, 6.125f);
    assertThat(segment.stage.keysWith("orders")).isZero();
    assertThat(segment.stage.entries()).as("model, progress, terms").isEqualTo(3);
  }

  @Test
  void whereSumsAreDearTheyAreMadeWhenTheRoundEndsAndNeverKept() throws Exception {
    segment.close();
    segment = new LoadedSegment(false);
    segment.payload(1, 1, 1);
    segment.fold(1, 10);
    segment.fold(2, 10);
    segment.closeRound(1, 1);
    assertThat(segment.stage.published).as("one payload is missing").isEmpty();
    assertThat(segment.stage.keysWith("sums")).isZero();

    segment.stage.restart(2);
    segment.payload(2, 3, 3);

    assertThat(segment.values(0)).containsExactly(6, 6.125f);
    assertThat(segment.stage.entries()).as("model, progress, terms").isEqualTo(3);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void roundOfWhichARecordIsGoneLeavesTheSegmentAndTellsOfIt(boolean foldsAtOnce) throws Exception {
    segment.close();
    segment = new LoadedSegment(foldsAtOnce);
    segment.payload(1, 1, 1);
    segment.fold(1, 10);
    segment.fold(2, 10);
    segment.closeRound(1, 1);

    segment.stage.lose(UpdateBuilder.id(2), SEGMENT);

    OutputRecord told = segment.stage.published.remove(0);
    assertThat(told.topic()).isEqualTo(Topic.CONTROL);
    assertThat(Records.decodeControlRecord(told.value()).message())
        .isEqualTo(new MissingRecord(0, 2));
    assertThat(segment.values(0)).containsExactly(4, 4.125f);
    assertThat(segment.stage.entries()).as("model, progress, terms").isEqualTo(3);
    segment.payload(3, 1, 1);
    segment.fold(3, 10);
    segment.closeRound(2, 2);
    assertThat(segment.values(1)).as("the next round counts").containsExactly(5, 5.125f);
  }

  @Test
  void discardDoesNotWaitForWhatWasToBeFolded() throws Exception {
    segment.fold(1, 10);
    segment.stage.order(
        new Order.Compare(
            SEGMENT, segment.nextOrder(), 5, List.of(UpdateBuilder.id(1), UpdateBuilder.id(2)), 9));
    segment.stage.order(new Order.Discard(SEGMENT, segment.nextOrder()));
    segment.closeRound(1, 1);

    assertThat(segment.values(0)).containsExactly(4, 4.125f);
    segment.payload(1, 1, 1);
    assertThat(segment.stage.entries()).as("model, progress, terms").isEqualTo(3);
  }

  @Test
  void orderThatComesASecondTimeStopsTheJob() {
    assertThatThrownBy(() -> segment.stage.order(new Order.Discard(SEGMENT, 0)))
        .hasStackTraceContaining("was repeated, segment 4 expects number 2");
  }
}
