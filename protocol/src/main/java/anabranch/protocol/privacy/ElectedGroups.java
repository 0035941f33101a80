// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.GapVarint;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.model.Segment;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * The result of the latest vote, as a plan's {@code training.extra} carries it. Masks are bound to
 * the plan, so a sum can only be unmasked if all its clients saw the same result.
 */
public final class ElectedGroups {

  public static final String KEY = PlanExtras.PREFIX + "positions";

  private ElectedGroups() {}

  /** Encodes the rising group numbers of one segment. */
  public static Bytes encode(int[] groups) {
    return Bytes.of(new GapVarint().encode(groups, groups.length, Segment.MAX_LENGTH));
  }

  /** Adds the encoded groups of each segment to an announcement's plan. */
  public static Announcement addTo(Announcement open, SortedMap<Integer, Bytes> bySegment) {
    String text =
        bySegment.entrySet().stream()
            .map(e -> e.getKey() + ":" + Base64.getEncoder().encodeToString(e.getValue().toArray()))
            .collect(Collectors.joining(","));
    return open.withPlanExtra(KEY, text);
  }

  /**
   * The elected groups by segment. Segments without any are absent.
   *
   * @throws IllegalArgumentException if the plan's entry is malformed
   */
  public static Map<Integer, int[]> of(Plan plan) {
    Map<Integer, int[]> elected = new HashMap<>();
    String text = plan.training().extra().getOrDefault(KEY, "");
    try {
      for (String entry : text.isEmpty() ? new String[0] : text.split(",")) {
        int colon = entry.indexOf(':');
        elected.put(
            Integer.valueOf(entry.substring(0, Math.max(0, colon))),
            decode(Base64.getDecoder().decode(entry.substring(colon + 1))));
      }
    } catch (MalformedUpdateException | IllegalArgumentException e) {
      throw new IllegalArgumentException("the plan's %s is malformed".formatted(KEY), e);
    }
    return elected;
  }

  private static int[] decode(byte[] gaps) throws MalformedUpdateException {
    // Only the last byte of a varint has its top bit clear.
    int[] groups = new int[(int) IntStream.range(0, gaps.length).filter(i -> gaps[i] >= 0).count()];
    new GapVarint().decode(Bytes.of(gaps), groups.length, Segment.MAX_LENGTH, groups);
    return groups;
  }
}
