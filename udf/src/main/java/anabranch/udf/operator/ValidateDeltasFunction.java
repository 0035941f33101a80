// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.payload.PayloadLog;
import java.util.List;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.util.Collector;

/**
 * Reads the deltas topic at the start of a job without state. A change goes the way of every other
 * payload: its header to the coordinator, itself nowhere until an order names it. What is no change
 * of the model is refused: it never throws.
 */
public final class ValidateDeltasFunction extends ProcessFunction<ConsumedRecord, RecordHeader> {

  private final ModelManifest manifest;
  private final PayloadLog log;

  private transient PayloadLog.Access payloads;

  /**
   * @param log in which the records lie
   */
  public ValidateDeltasFunction(ModelManifest manifest, PayloadLog log) {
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
    if (record.value() == null) {
      return;
    }
    ModelDelta read;
    try {
      read = Records.decodeModelDelta(record.value());
    } catch (UnreadableRecordException e) {
      out.collect(RecordHeader.Unusable.of(record, Reason.UNREADABLE, e.getMessage()));
      return;
    }
    if (read.version() < 0) {
      // Directions of shared-low-rank. A job without state starts from random ones.
      return;
    }
    if (read.segment() < 0 || read.segment() >= manifest.segments().size()) {
      out.collect(
          RecordHeader.Unusable.of(
              record,
              Reason.SEGMENT,
              "a delta of segment %d, which is not in the manifest".formatted(read.segment())));
      return;
    }
    payloads.remember(record.id(), record.size(), List.of(read.change()));
    out.collect(
        new RecordHeader.LoadedDelta(
            record.id(), read.segment(), read.version(), read.fromVersion()));
  }
}
