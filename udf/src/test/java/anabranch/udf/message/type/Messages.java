// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.message.GramMatrix;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.message.StageDecision;
import anabranch.protocol.message.StageMovement;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.rule.CoordinateCountMean;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.SegmentProgress;
import anabranch.udf.stage.freezing.Movement;
import anabranch.udf.stage.freezing.MovementTrace;
import anabranch.udf.stage.freezing.StageHistory;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/** Samples of everything that is written: each kind, each optional field with and without. */
final class Messages {

  static final RecordId ID = new RecordId(Topic.UPDATES, 3, 0x0102030405060708L, 0);

  static final Order[] ORDERS = {
    new Order.Fold(7, 11, ID, 600, 0.25),
    new Order.Load(1, 2, new RecordId(Topic.MODEL, 0, 5, 0), 3),
    new Order.Apply(1, 2, new RecordId(Topic.DELTAS, 0, 5, 0), 3),
    new Order.Step(3, 4, new Mixing(2.5, 0.25, 0), null),
    new Order.Compare(3, 4, -5, List.of(ID, ID), 6),
    new Order.Discard(1, Long.MAX_VALUE),
    new Order.Publish(1, 2, 3, 4, 5, true, 1_700_000_000_000L),
    new Order.Begin(
        4,
        5,
        new RoundTerms(
            new WeightedMean(),
            new Sgd(0.1),
            Reference.WEIGHTS,
            new TransformCode.LowRankFactor(-9, 8),
            -31,
            null,
            null,
            0,
            null,
            null,
            null,
            null,
            false,
            null,
            null)),
    new Order.Begin(
        4,
        5,
        new RoundTerms(
            new CoordinateCountMean(),
            new Sgd(1),
            Reference.DELTA,
            new TransformCode.Plain(),
            -31,
            EncodingSettings.DENSE_F32,
            new RoundTerms.Probe(-9, 20),
            0,
            null,
            null,
            null,
            null,
            false,
            null,
            null)),
  };

  static final RecordHeader[] HEADERS = {
    new RecordHeader.Update(
        ID,
        900,
        "anna",
        -1,
        Long.MIN_VALUE,
        4,
        1,
        2,
        600,
        Map.of("loss", 0.5, "größe", -0.0),
        new int[] {0, 2, 131},
        Reference.DELTA,
        new TransformCode.Rotated(77),
        800,
        1200,
        new float[] {0.25f, -1},
        2.5,
        0.5,
        bytes(1, 2, 3),
        null),
    new RecordHeader.Update(
        ID,
        0,
        "a",
        1,
        1,
        1,
        0,
        1,
        1,
        Map.of(),
        new int[] {0},
        null,
        new TransformCode.Plain(),
        0,
        0,
        new float[0],
        0,
        0,
        Bytes.EMPTY,
        null),
    new RecordHeader.Unusable(ID, 5, "PADDING", "bits", "anna", 3, 9, bytes(0xC3), null),
    new RecordHeader.Unusable(ID, 0, "UNREADABLE", "", null, 0, 0, Bytes.EMPTY, null),
    new RecordHeader.CheckIn(ID, UpdateBuilder.checkIn("anna", 10)),
    new RecordHeader.Gone(new RecordId(Topic.CLIENTS, 0, 1, 0), "anna"),
    new RecordHeader.Signed(
        new RecordHeader.CheckIn(ID, UpdateBuilder.checkIn("anna", 10)), bytes(1, 2), 3),
    new RecordHeader.Enrolled(
        new RecordId(Topic.ROSTER, 0, 1, 0),
        "anna",
        new Enrolment("anna", Bytes.of(new byte[32]), Instant.ofEpochMilli(1), null)),
    new RecordHeader.Enrolled(new RecordId(Topic.ROSTER, 0, 1, 0), "anna", null),
    new RecordHeader.Expelled(new RecordId(Topic.ROSTER, 0, 1, 0), "anna"),
    Models.loaded(2, 3, 4),
    new RecordHeader.LoadedDelta(new RecordId(Topic.DELTAS, 0, 1, 0), 2, 5, 3),
    new RecordHeader.Decided(
        new RecordId(Topic.CONTROL, 0, 1, 0),
        new StageDecision("test", 1, 7, 5, 2, new StageMovement(0.5, null, true))),
    new RecordHeader.Compared(
        new RecordId(Topic.CONTROL, 0, 2, 0),
        GramMatrix.of(-7, 3, new double[][] {{1, 0.5}, {0.5, 2}})),
    new RecordHeader.Committed(new RecordId(Topic.CONTROL, 0, 2, 0), new CommitProof(8, 2, true)),
    new RecordHeader.Missing(new RecordId(Topic.CONTROL, 0, 2, 0), new MissingRecord(3, 1L << 40)),
    new RecordHeader.Commanded(
        new RecordId(Topic.CONTROL, 0, 2, 0),
        new RunCommand(
            4, RunCommand.Action.ROLLBACK, 2, List.of(new RunCommand.Place(true, 0, 7, -1)))),
  };

  static final SegmentProgress[] PROGRESS = {
    SegmentProgress.START,
    new SegmentProgress(5, new SegmentProgress.Tally(1234, 6, true, false, true)),
  };

  static final Sealed[] SEALED = {
    new Sealed(3, 4, 5, Models.manifestDigest(), 0.5, null, false),
    new Sealed(3, 4, 5, Models.manifestDigest(), 0.5, new Movement(0.25, 2, 7), false),
  };

  static final OutputRecord[] PUBLICATIONS = {
    new OutputRecord(Topic.MODEL, 2, new byte[] {1}, new byte[] {2, 3}, 4),
    new OutputRecord(Topic.REJECTED, OutputRecord.ANY_PARTITION, null, new byte[0], 0, true),
  };

  static final ConsumedRecord[] RECORDS = {
    new ConsumedRecord(ID, new byte[] {1, 2}, new byte[] {3}, new byte[] {4}),
    new ConsumedRecord(ID, null, null),
  };

  static final long[][][] SUMS = {
    {{1, -2, Long.MAX_VALUE}}, {{1, 2}, {3, 0}}, {{}},
  };

  static final float[][][] MOMENTS = {{{1, -2}, {Float.MIN_VALUE, 0}}};

  static final MovementTrace[] TRACES = {
    MovementTrace.begin(-3, new float[] {1, -2}),
    MovementTrace.begin(-3, new float[] {1, -2}).after(new float[] {2, 0}, 4),
    MovementTrace.begin(0, new float[0]),
  };

  static final StageHistory[] COURSES = {
    StageHistory.begin(1), new StageHistory(3, 40, List.of(0.5, 0.25)),
  };

  static final float[][] FLOATS = {{}, {1, -0f, Float.MIN_VALUE, Float.MAX_VALUE, Float.NaN}};

  /** The announcement of a plan, that of a closed round with its report, and one of neither. */
  static final PendingAnnouncement[] DRAFTS = drafts();

  private Messages() {}

  private static PendingAnnouncement[] drafts() {
    ControlPlane plane = ControlPlane.running(PolicyBuilder.policy().build(), "a", "b");
    plane.answer("a");
    plane.answer("b");
    PendingAnnouncement bare = new PendingAnnouncement(Models.initial(), null, List.of());
    PendingAnnouncement rebuilt =
        new PendingAnnouncement(Models.initial(), null, List.of(0, 2), List.of(2), List.of());
    return new PendingAnnouncement[] {
      plane.output.drafts.get(0), plane.output.drafts.get(1), bare, rebuilt
    };
  }

  private static Bytes bytes(int... values) {
    byte[] bytes = new byte[values.length];
    for (int i = 0; i < values.length; i++) {
      bytes[i] = (byte) values[i];
    }
    return Bytes.of(bytes);
  }
}
