// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.GramMatrix;
import anabranch.udf.message.Fields;
import anabranch.udf.message.Layout;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.BitSet;
import java.util.TreeMap;

/** The comparison of a round's updates with each other, while segments still tell their part. */
final class UpdateComparison {

  private final long planId;
  private final double[][] products;

  /** Segments whose part is not in the products. */
  private final BitSet missing;

  /** Parts that wait for one of a segment before theirs. */
  private final TreeMap<Integer, GramMatrix> early = new TreeMap<>();

  /** Checkpoints since segments were asked. Not kept in a snapshot. */
  private int checkpoints;

  /** When the second of them was complete, and with it every answer; 0 before. */
  private long answeredAt;

  /**
   * @param updates that are compared
   * @param awaited segments that tell
   */
  UpdateComparison(long planId, int updates, BitSet awaited) {
    this(planId, new double[updates][updates], awaited);
  }

  private UpdateComparison(long planId, double[][] products, BitSet missing) {
    this.planId = planId;
    this.products = products;
    this.missing = missing;
  }

  /**
   * Takes in what a segment tells; the first word of each counts, and only for this round. Parts
   * are added up in the order of segments, so that no bit depends on time.
   */
  void take(GramMatrix part) {
    if (part.planId() != planId
        || part.updates() != products.length
        || !part.isWhole()
        || part.segment() < 0
        || !missing.get(part.segment())) {
      return;
    }
    early.putIfAbsent(part.segment(), part);
    while (!early.isEmpty() && early.firstKey() == missing.nextSetBit(0)) {
      GramMatrix next = early.pollFirstEntry().getValue();
      next.addTo(products);
      missing.clear(next.segment());
    }
  }

  boolean isComplete() {
    return missing.isEmpty();
  }

  /** Segments of which nothing was heard. */
  BitSet unheard() {
    BitSet unheard = (BitSet) missing.clone();
    early.keySet().forEach(unheard::clear);
    return unheard;
  }

  /** The whole products, when the comparison is complete. */
  double[][] products() {
    return products;
  }

  /** Segments are asked, or asked again. */
  void ask() {
    checkpoints = 0;
    answeredAt = 0;
  }

  /** Answers travel with the checkpoint after that in which segments were asked. */
  void checkpoint(long now) {
    checkpoints++;
    if (checkpoints == 2) {
      answeredAt = now;
    }
  }

  /** Since when answers can be read, or {@code now} while they cannot. */
  long answeredAt(long now) {
    return answeredAt == 0 ? now : answeredAt;
  }

  void write(DataOutput out) throws IOException {
    out.writeLong(planId);
    out.writeInt(products.length);
    for (double[] row : products) {
      for (double product : row) {
        out.writeDouble(product);
      }
    }
    Fields.writeInts(missing.stream().toArray(), out);
    out.writeInt(early.size());
    for (GramMatrix part : early.values()) {
      Layout.of(GramMatrix.class).write(part, out);
    }
  }

  static UpdateComparison read(DataInput in) throws IOException {
    long planId = in.readLong();
    double[][] products = new double[in.readInt()][];
    for (int i = 0; i < products.length; i++) {
      products[i] = new double[products.length];
      for (int j = 0; j < products.length; j++) {
        products[i][j] = in.readDouble();
      }
    }
    BitSet missing = new BitSet();
    for (int segment : Fields.readInts(in)) {
      missing.set(segment);
    }
    UpdateComparison read = new UpdateComparison(planId, products, missing);
    for (int left = in.readInt(); left > 0; left--) {
      read.take(Layout.of(GramMatrix.class).read(in));
    }
    return read;
  }
}
