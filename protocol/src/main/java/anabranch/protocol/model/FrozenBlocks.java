// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.stream.Stream;

/**
 * The blocks whose tensors were all frozen when the model was published. Clients may still train
 * them, so plans assign them together with a block that is not frozen.
 */
public final class FrozenBlocks {

  /** The manifest's setting that lists their indices, separated by commas. */
  public static final String SETTING = "anabranch.frozen-blocks";

  private FrozenBlocks() {}

  /** Their indices. */
  public static BitSet of(ModelManifest manifest) {
    BitSet frozen = new BitSet();
    Stream.of(manifest.settings().getOrDefault(SETTING, "").split(","))
        .filter(index -> index.matches("[0-9]{1,9}"))
        .mapToInt(Integer::parseInt)
        .filter(index -> index < manifest.blocks().size())
        .forEach(frozen::set);
    return frozen;
  }

  /**
   * Divides all blocks into the smallest runs that can be trained by themselves. A frozen block
   * joins the next one with trainable parameters, or the last such block if none follows.
   */
  public static List<List<Integer>> groups(ModelManifest manifest) {
    BitSet frozen = of(manifest);
    List<List<Integer>> groups = new ArrayList<>();
    List<Integer> waiting = new ArrayList<>();
    for (Block block : manifest.blocks()) {
      waiting.add(block.index());
      if (frozen.isEmpty() || !frozen.get(block.index()) && hasParameters(block)) {
        groups.add(waiting);
        waiting = new ArrayList<>();
      }
    }
    if (groups.isEmpty()) {
      return List.of(waiting);
    }
    groups.get(groups.size() - 1).addAll(waiting);
    return groups;
  }

  private static boolean hasParameters(Block block) {
    return block.tensors().stream()
        .anyMatch(tensor -> tensor.role().travels() && tensor.role() != Role.BUFFER);
  }
}
