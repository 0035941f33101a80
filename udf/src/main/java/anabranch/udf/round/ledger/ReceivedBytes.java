// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.ledger;

import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;

/** Bytes that came in, since the incarnation began. */
public final class ReceivedBytes implements StateSection {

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

  /** Starts counting for a new incarnation. */
  public void reset() {
    recordBytes = 0;
    reportedRecordBytes = 0;
    payloadBytes = 0;
    denseBytes = 0;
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

  @Override
  public String name() {
    return "traffic";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeLong(recordBytes);
    out.writeLong(reportedRecordBytes);
    out.writeLong(payloadBytes);
    out.writeLong(denseBytes);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    recordBytes = in.readLong();
    reportedRecordBytes = in.readLong();
    payloadBytes = in.readLong();
    denseBytes = in.readLong();
  }
}
