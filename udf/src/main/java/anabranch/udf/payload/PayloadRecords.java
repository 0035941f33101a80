// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.payload;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.message.TensorList;
import anabranch.udf.message.RecordId;
import anabranch.udf.privacy.UpdateReader;
import java.util.List;

/** Takes the payloads out of the records in which they lie. */
public final class PayloadRecords {

  private PayloadRecords() {}

  /**
   * The payloads of a record that was read before and is the same still.
   *
   * @param value of the record
   * @return none of an update that cannot be read any more
   * @throws IllegalStateException if its topic carries no payloads
   */
  public static List<SegmentUpdate> decode(RecordId id, byte[] value, UpdateReader updates) {
    try {
      return switch (id.topic()) {
        case UPDATES -> TensorList.segmentsOf(updates.read(value).update());
        case MODEL, AVERAGE -> List.of(whole(Records.decodeModelSegment(value)));
        case DELTAS -> List.of(Records.decodeModelDelta(value).change());
        default -> throw new IllegalStateException("no payloads are stored on " + id.topic());
      };
    } catch (MalformedUpdateException e) {
      // The job was restored with another key or protection: to it the record is gone.
      return List.of();
    }
  }

  /** A segment of the model topic as a payload. */
  public static SegmentUpdate whole(ModelSegment segment) {
    Bytes values = segment.values();
    return new SegmentUpdate(
        segment.segment(),
        Reference.WEIGHTS,
        values.length() / Float.BYTES,
        new Dense(),
        Bytes.EMPTY,
        new F32(),
        values);
  }
}
