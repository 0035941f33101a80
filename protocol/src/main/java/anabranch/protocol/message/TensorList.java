// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import java.util.BitSet;
import java.util.List;

/**
 * What a client has trained, if that is not all of its assignment. An update carries it as the
 * first item of part 0's segments, which needs no new schema.
 *
 * @param blocks a bitmap of the blocks that the client was assigned
 * @param tensors a bitmap of the tensors that it trained, see {@link
 *     anabranch.protocol.model.TensorIndex}
 */
public record TensorList(Bytes blocks, Bytes tensors) {

  /** The segment index of the item that holds a list. */
  public static final int SEGMENT = -1;

  public static TensorList of(BitSet blocks, BitSet tensors) {
    return new TensorList(Bytes.of(blocks.toByteArray()), Bytes.of(tensors.toByteArray()));
  }

  /**
   * The list of an update's part, or null if it has none.
   *
   * @throws MalformedUpdateException if it names a block or tensor that the manifest lacks
   */
  public static TensorList in(ClientUpdate update, ModelManifest manifest)
      throws MalformedUpdateException {
    if (!isIn(update)) {
      return null;
    }
    SegmentUpdate entry = update.segments().get(0);
    int tensors = manifest.blocks().stream().mapToInt(block -> block.tensors().size()).sum();
    return of(
        bounded(entry.index(), manifest.blocks().size(), "block"),
        bounded(entry.values(), tensors, "tensor"));
  }

  /** The segments of an update's part, without its list. */
  public static List<SegmentUpdate> segmentsOf(ClientUpdate update) {
    return update.segments().subList(isIn(update) ? 1 : 0, update.segments().size());
  }

  private static boolean isIn(ClientUpdate update) {
    return update.part() == 0
        && !update.segments().isEmpty()
        && update.segments().get(0).segment() == SEGMENT
        && update.segments().get(0).count() == 0;
  }

  private static BitSet bounded(Bytes bitmap, int size, String what)
      throws MalformedUpdateException {
    BitSet set = BitSet.valueOf(bitmap.toArray());
    if (set.length() > size) {
      throw new MalformedUpdateException(
          MalformedUpdateException.Reason.SEGMENT,
          "the tensor list names %s %d, the manifest has 0 to %d"
              .formatted(what, set.length() - 1, size - 1));
    }
    return set;
  }

  /** The list as an item of an update's segments. */
  public SegmentUpdate entry() {
    return new SegmentUpdate(SEGMENT, Reference.DELTA, 0, new Dense(), blocks, new F32(), tensors);
  }

  /** The indices of the assigned blocks, ascending. */
  public List<Integer> assigned() {
    return BitSet.valueOf(blocks.toArray()).stream().boxed().toList();
  }

  /** The numbers of the trained tensors, in a new set. */
  public BitSet trained() {
    return BitSet.valueOf(tensors.toArray());
  }
}
