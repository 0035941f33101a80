// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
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
public final class RecentPulls implements StateSection {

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

  public void clear() {
    newest.clear();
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

  @Override
  public String name() {
    return "recent-norms";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeInt(newest.size());
    for (Pull pull : newest) {
      out.writeDouble(pull.changes());
      out.writeDouble(pull.buffers());
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    for (int left = in.readInt(); left > 0; left--) {
      newest.addLast(new Pull(in.readDouble(), in.readDouble()));
    }
  }
}
