// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.message.TensorList;
import anabranch.udf.message.Fields;
import anabranch.udf.message.Layout;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.update.Submission;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.BitSet;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Stores what the updates under way have trained. The rounds' own sections have no room for them,
 * and must be read first.
 */
public record TensorLists(RoundLifecycle rounds, EarlierRounds earlier) implements StateSection {

  /** In an order that is the same after a restore. */
  private List<Submission> submissions() {
    return Stream.concat(Stream.ofNullable(rounds.open()), earlier.all().stream())
        .flatMap(round -> round.submissions().values().stream())
        .toList();
  }

  @Override
  public String name() {
    return "tensor-lists";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    List<Submission> all = submissions();
    int[] listing =
        IntStream.range(0, all.size()).filter(i -> all.get(i).tensors() != null).toArray();
    Fields.writeInts(listing, out);
    for (int place : listing) {
      Layout.of(TensorList.class).write(all.get(place).tensors(), out);
      out.writeLong(all.get(place).unchanged().offset());
    }
    int[] withZeros =
        IntStream.range(0, all.size()).filter(i -> !all.get(i).zeros().isEmpty()).toArray();
    Fields.writeInts(withZeros, out);
    for (int place : withZeros) {
      Fields.writeArray(all.get(place).zeros().toByteArray(), out);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    List<Submission> all = submissions();
    for (int place : Fields.readInts(in)) {
      all.get(place).declare(Layout.of(TensorList.class).read(in), in.readLong());
    }
    for (int place : Fields.readInts(in)) {
      all.get(place).zeros().or(BitSet.valueOf(Fields.readArray(in)));
    }
  }
}
