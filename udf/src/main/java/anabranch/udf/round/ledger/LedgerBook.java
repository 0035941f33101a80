// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.ledger;

import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.Outcome;
import anabranch.udf.message.Layout;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Arrays;

/**
 * Counts every consumed update record once: open at first or ended at once, and an open one ends
 * later. {@link Ledger#balances()} holds between any two calls.
 */
public final class LedgerBook implements StateSection {

  private final long[] ended = new long[Outcome.values().length];
  private long received;
  private long open;
  private Ledger reported = Ledger.EMPTY;

  /** A record has come and waits for its update or its round. */
  public void open() {
    received++;
    open++;
  }

  /** A record has come and ends at once. */
  public void end(Outcome outcome) {
    received++;
    ended[outcome.ordinal()]++;
  }

  /** An open record is to be judged as if it came only now. */
  public void takeBack() {
    received--;
    open--;
  }

  /** Records that were open end. */
  public void endOpen(Outcome outcome, int records) {
    open -= records;
    ended[outcome.ordinal()] += records;
  }

  public Ledger toLedger() {
    return new Ledger(
        received,
        count(Outcome.FOLDED),
        count(Outcome.LATE),
        count(Outcome.SURPLUS),
        count(Outcome.DUPLICATE),
        count(Outcome.REJECTED),
        count(Outcome.EXPIRED),
        open);
  }

  /** The counts since the last call, for a round report. */
  public Ledger takeUnreported() {
    Ledger total = toLedger();
    Ledger sinceLast = total.minus(reported);
    reported = total;
    return sinceLast;
  }

  /** Starts counting for a new incarnation. */
  public void reset() {
    Arrays.fill(ended, 0);
    received = 0;
    open = 0;
    reported = Ledger.EMPTY;
  }

  private long count(Outcome outcome) {
    return ended[outcome.ordinal()];
  }

  @Override
  public String name() {
    return "ledger";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeLong(received);
    out.writeLong(open);
    out.writeInt(ended.length);
    for (long count : ended) {
      out.writeLong(count);
    }
    Layout.of(Ledger.class).write(reported, out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    received = in.readLong();
    open = in.readLong();
    int outcomes = in.readInt();
    for (int i = 0; i < outcomes; i++) {
      ended[i] = in.readLong();
    }
    reported = Layout.of(Ledger.class).read(in);
  }
}
