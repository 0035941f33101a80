// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.ledger;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;

/** Bytes that came in, since the incarnation began. */
public final class ReceivedBytes {

  /** Bytes of all consumed update records, key and value. */
  private long recordBytes;

  /** Of these, until the last report. */
  private long reportedRecordBytes;

  /** Index and value bytes of the folded updates. */
  private long payloadBytes;

  /** What the folded updates would have taken as dense float32. */
  private long denseBytes;

  public void addRecord(long bytes) {
    recordBytes += bytes;
  }

  public void addAggregated(long payload, long dense) {
    payloadBytes += payload;
    denseBytes += dense;
  }

  /** The record bytes since the last call, for a round report. */
  public long takeUnreported() {
    long sinceLast = recordBytes - reportedRecordBytes;
    reportedRecordBytes = recordBytes;
    return sinceLast;
  }

  public long recordBytes() {
    return recordBytes;
  }

  public long payloadBytes() {
    return payloadBytes;
  }

  public long denseBytes() {
    return denseBytes;
  }

  public void write(DataOutput out) throws IOException {
    out.writeLong(recordBytes);
    out.writeLong(reportedRecordBytes);
    out.writeLong(payloadBytes);
    out.writeLong(denseBytes);
  }

  public static ReceivedBytes read(DataInput in) throws IOException {
    ReceivedBytes read = new ReceivedBytes();
    read.recordBytes = in.readLong();
    read.reportedRecordBytes = in.readLong();
    read.payloadBytes = in.readLong();
    read.denseBytes = in.readLong();
    return read;
  }
}
