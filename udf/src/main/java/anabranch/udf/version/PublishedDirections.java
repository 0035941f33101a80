// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.Digest;
import anabranch.udf.message.Sealed;
import anabranch.udf.state.Places.Entries;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;

/**
 * Names the directions of {@code shared-low-rank} in plans. Like {@link Elections}, they are known
 * only after the plan has been drafted, and change only with a new version.
 *
 * @param latest by block, the number of its segments that have directions, and their digest
 */
record PublishedDirections(Entries<Integer, String> latest) {
  static final String LIMITED =
      "the model moved less than the mean of the updates: most of the cohort's weight was missing,"
          + " and the grid of encoding.preset was too coarse for the other sites";

  private static final int NAMED = 3;

  void record(int block, List<Sealed> segments) {
    List<Digest> digests =
        segments.stream().map(Sealed::directions).filter(Objects::nonNull).toList();
    if (!digests.isEmpty()) {
      latest.put(block, digests.size() + ":" + Digest.ofBlock(digests).toHex());
    } else if (latest.get(block) != null) {
      latest.remove(block);
    }
  }

  Announcement complete(Announcement draft) {
    if (draft.plan() == null
        || !draft.plan().training().extra().containsKey(LowRankSum.DIRECTIONS)) {
      return draft;
    }
    return draft.withPlanExtra(
        LowRankSum.DIRECTIONS,
        draft.plan().assignment().trainBlocks().stream()
            .filter(block -> latest.get(block) != null)
            .map(block -> block + ":" + latest.get(block))
            .collect(Collectors.joining(",")));
  }

  /**
   * @param blocks names of those with lasting saturation
   */
  static String note(Collection<String> blocks) {
    if (blocks.isEmpty()) {
      return "";
    }
    return ("the changes of %s%s keep exceeding the range of encoding.preset, and the excess stays"
            + " in the sites' residuals: lower training.learning-rate, or raise"
            + " model.max-exponent.parameters if it is set")
        .formatted(
            blocks.stream().limit(NAMED).collect(Collectors.joining("', '", "'", "'")),
            blocks.size() > NAMED ? " and %d more".formatted(blocks.size() - NAMED) : "");
  }
}
