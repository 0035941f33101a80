// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.Ciphers;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.payload.PayloadLog;
import anabranch.udf.payload.PayloadRecords;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.util.Collector;

/**
 * Reads the model topic at the start of a job without state. A segment goes the way of every other
 * payload: its header to the coordinator, itself nowhere until an order names it. What is no
 * segment of the model is refused: it never throws.
 */
public final class ValidateModelFunction extends ProcessFunction<ConsumedRecord, RecordHeader> {

  private final ModelManifest manifest;
  private final PayloadLog log;

  private transient PayloadLog.Access payloads;

  /**
   * @param log in which the records lie
   */
  public ValidateModelFunction(ModelManifest manifest, PayloadLog log) {
    this.manifest = manifest;
    this.log = log;
  }

  @Override
  public void open(OpenContext context) {
    payloads = log.open();
  }

  @Override
  public void close() {
    if (payloads != null) {
      payloads.close();
    }
  }

  @Override
  public void processElement(ConsumedRecord record, Context context, Collector<RecordHeader> out) {
    if (record.value() == null || ModelManifest.KEY.equals(key(record))) {
      return;
    }
    ModelSegment read;
    try {
      read = Records.decodeModelSegment(record.value());
    } catch (UnreadableRecordException e) {
      out.collect(RecordHeader.Unusable.of(record, Reason.UNREADABLE, e.getMessage()));
      return;
    }
    if (read.version() == PackedValues.FIRST_VERSION_COPY) {
      return;
    }
    Bytes values = read.values();
    if (!isInManifest(read.segment(), values.length())) {
      out.collect(
          RecordHeader.Unusable.of(
              record,
              Reason.SEGMENT,
              "a segment %d of %d bytes is not in the manifest"
                  .formatted(read.segment(), values.length())));
      return;
    }
    payloads.remember(record.id(), record.size(), List.of(PayloadRecords.whole(read)));
    out.collect(
        new RecordHeader.Loaded(
            record.id(),
            read.segment(),
            read.version(),
            Digest.ofContent(values.array(), values.offset(), values.length())));
  }

  private static String key(ConsumedRecord record) {
    return record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
  }

  private boolean isInManifest(int segment, int bytes) {
    List<Segment> segments = manifest.segments();
    return segment >= 0
        && segment < segments.size()
        && bytes == Ciphers.storedBytes(manifest, segment);
  }
}
