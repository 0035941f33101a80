// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.ControlMessage;
import anabranch.protocol.message.GramMatrix;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.message.StageDecision;
import anabranch.udf.message.ConsumedRecord;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import org.apache.flink.streaming.api.functions.ProcessFunction;
import org.apache.flink.util.Collector;

/**
 * Reads what the job tells itself and what operators tell it; one header for every record. It never
 * throws.
 */
public final class ValidateControlFunction extends ProcessFunction<ConsumedRecord, RecordHeader> {

  @Override
  public void processElement(ConsumedRecord record, Context context, Collector<RecordHeader> out) {
    try {
      out.collect(header(record.id(), Records.decodeControlRecord(record.value()).message()));
    } catch (UnreadableRecordException e) {
      out.collect(RecordHeader.Unusable.of(record, Reason.UNREADABLE, e.getMessage()));
    }
  }

  private static RecordHeader header(RecordId id, ControlMessage message) {
    if (message instanceof StageDecision decision) {
      return new RecordHeader.Decided(id, decision);
    }
    if (message instanceof RunCommand command) {
      return new RecordHeader.Commanded(id, command);
    }
    if (message instanceof GramMatrix part) {
      return new RecordHeader.Compared(id, part);
    }
    if (message instanceof MissingRecord missing) {
      return new RecordHeader.Missing(id, missing);
    }
    return new RecordHeader.Committed(id, (CommitProof) message);
  }
}
