// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.kernel;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Digest;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.SegmentProgress;
import anabranch.udf.message.type.MessageSerializer;
import anabranch.udf.message.type.SumsSerializer;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.apache.flink.api.common.typeutils.TypeSerializer;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataOutputSerializer;
import org.apache.flink.core.memory.DataOutputView;

/** One of each that has a serializer of its own, as large as it is in a round. */
public enum Message {
  RECORD(ConsumedRecord.class, new ConsumedRecord(Samples.ID, new byte[8], large())),
  MODEL(float[].class, new float[Encoding.LENGTH]),
  SUM(SumsSerializer.INSTANCE, new long[1][Encoding.LENGTH]),
  PUBLICATION(OutputRecord.class, new OutputRecord(Topic.MODEL, 0, new byte[8], large(), 4)),
  HEADER(RecordHeader.class, Samples.HEADER),
  ORDER(Order.class, new Order.Fold(7, 11, Samples.ID, 600, 1)),
  SEALED(Sealed.class, new Sealed(3, 4, 5, Samples.DIGEST, 0.5, null, false)),
  DRAFT(PendingAnnouncement.class, new PendingAnnouncement(Samples.ANNOUNCEMENT, null, List.of())),
  PROGRESS(SegmentProgress.class, SegmentProgress.START),
  RECORD_ID(RecordId.class, Samples.ID);

  private final TypeSerializer<Object> serializer;
  private final Object message;

  <T> Message(Class<T> type, T message) {
    this(new MessageSerializer<>(type), message);
  }

  @SuppressWarnings("unchecked")
  <T> Message(TypeSerializer<T> serializer, T message) {
    this.serializer = (TypeSerializer<Object>) serializer;
    this.message = message;
  }

  void write(DataOutputView out) throws IOException {
    serializer.serialize(message, out);
  }

  Object read(DataInputView in) throws IOException {
    return serializer.deserialize(in);
  }

  byte[] toBytes() throws IOException {
    DataOutputSerializer out = new DataOutputSerializer(1024);
    write(out);
    return out.getCopyOfBuffer();
  }

  /** A segment as float32. */
  private static byte[] large() {
    return new byte[Encoding.LENGTH * Float.BYTES];
  }

  /** An enum's constants cannot use its own static fields. */
  private static final class Samples {

    static final RecordId ID = new RecordId(Topic.UPDATES, 3, 1_000_000, 0);
    static final Digest DIGEST = Digest.ofContent(new byte[] {1, 2, 3}, 0, 3);

    static final RecordHeader HEADER =
        new RecordHeader.Update(
            ID,
            500_000,
            "client-17",
            -1,
            Long.MIN_VALUE,
            4,
            1,
            2,
            600,
            Map.of("loss", 0.5, "seconds", 12.0),
            new int[] {0, 1, 2},
            Reference.DELTA,
            new TransformCode.Plain(),
            500_000,
            500_000,
            new float[0],
            0,
            0,
            Bytes.of(new byte[64]),
            null);

    static final Announcement ANNOUNCEMENT =
        new Announcement(
            "bench",
            0,
            41,
            40,
            DIGEST,
            List.of(new BlockVersion(0, 17, 18, DIGEST, 1_700_000_000_000L)),
            Announcement.State.RUNNING,
            "",
            null,
            null);
  }
}
