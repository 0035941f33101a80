// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.DoubleStream;

/**
 * How hard the newest updates pulled at the model, weight times norm. Where a version may be made
 * of one update, there is nobody beside it to compare it with.
 */
public final class RecentPulls {

  private static final int CAPACITY = 64;

  /** Those of changes and of buffers. */
  private record Pull(double changes, double buffers) {}

  private final Deque<Pull> newest = new ArrayDeque<>();

  public void add(List<Submission> updates) {
    for (Submission update : updates) {
      newest.addLast(
          new Pull(update.weight() * update.norm(), update.weight() * update.bufferNorm()));
      if (newest.size() > CAPACITY) {
        newest.removeFirst();
      }
    }
  }

  DoubleStream ofChanges() {
    return each(Pull::changes);
  }

  DoubleStream ofBuffers() {
    return each(Pull::buffers);
  }

  private DoubleStream each(ToDoubleFunction<Pull> part) {
    return newest.stream().mapToDouble(part);
  }

  public void write(DataOutput out) throws IOException {
    out.writeInt(newest.size());
    for (Pull pull : newest) {
      out.writeDouble(pull.changes());
      out.writeDouble(pull.buffers());
    }
  }

  public static RecentPulls read(DataInput in) throws IOException {
    RecentPulls read = new RecentPulls();
    for (int left = in.readInt(); left > 0; left--) {
      read.newest.addLast(new Pull(in.readDouble(), in.readDouble()));
    }
    return read;
  }
}
