// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.ClientUpdate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Cuts a client's update into records that each stay under {@link Records#MAX_BYTES}. */
public final class UpdateParts {

  /**
   * One dense segment with its record's fields. A cut connection then loses no more than without
   * compression.
   */
  private static final int PACKED_PART_BYTES = 530_000;

  private UpdateParts() {}

  /**
   * As few parts as the segments fill in their order, a segment never cut. The metrics go with part
   * 0, since only those count. Parts with packed values have a lower limit.
   *
   * @param whole the update as if it fitted one record, part 0 of 1
   * @return the parts in order; {@code whole} itself when it fits
   * @throws IllegalArgumentException if one segment alone is too large, or the update is cut
   *     already or has no segments
   */
  public static List<ClientUpdate> split(ClientUpdate whole) {
    return split(whole, Records.MAX_BYTES);
  }

  static List<ClientUpdate> split(ClientUpdate whole, int limit) {
    if (whole.parts() != 1 || whole.part() != 0 || whole.segments().isEmpty()) {
      throw new IllegalArgumentException(
          "only a whole update with segments can be split, not part %d of %d with %d segments"
              .formatted(whole.part(), whole.parts(), whole.segments().size()));
    }
    if (fits(whole, limit)) {
      return List.of(whole);
    }
    List<ClientUpdate> parts = new ArrayList<>();
    split(part(whole, 0, 1, List.of()), whole.segments(), limit).forEach(parts::add);
    return parts;
  }

  /**
   * The same for an update that may be larger than the heap: one part at a time is put together.
   *
   * @param head the update without its segments, part 0 of 1
   * @param segments of the update; they are gone through more than once
   * @throws IllegalArgumentException if one segment alone is too large
   */
  public static Iterable<ClientUpdate> split(
      ClientUpdate head, Collection<SegmentUpdate> segments) {
    return split(head, segments, Records.MAX_BYTES);
  }

  /** The same into records of at most so many bytes. */
  public static Iterable<ClientUpdate> split(
      ClientUpdate head, Collection<SegmentUpdate> segments, int limit) {
    List<Integer> runs = runs(head, segments, limit);
    if (runs.size() <= 2) {
      // Numbers of one digit less may make the difference.
      ClientUpdate whole = part(head, 0, 1, List.copyOf(segments));
      if (fits(whole, limit)) {
        return List.of(whole);
      }
    }
    return () -> {
      Iterator<SegmentUpdate> next = segments.iterator();
      return IntStream.range(0, runs.size())
          .mapToObj(part -> part(head, part, runs.size(), take(runs.get(part), next)))
          .iterator();
    };
  }

  private static boolean fits(ClientUpdate whole, int limit) {
    boolean packed = whole.segments().stream().anyMatch(PackedValues::isPacked);
    return Records.UPDATE.size(whole) <= limit - headroom(packed, limit);
  }

  /** The bytes below the limit that a part of several segments leaves unused. */
  private static int headroom(boolean packed, int limit) {
    return packed ? Math.max(0, limit - PACKED_PART_BYTES) : 0;
  }

  private static List<SegmentUpdate> take(int count, Iterator<SegmentUpdate> segments) {
    List<SegmentUpdate> taken = new ArrayList<>();
    while (taken.size() < count) {
      taken.add(segments.next());
    }
    return taken;
  }

  /** How many segments each part takes. */
  private static List<Integer> runs(
      ClientUpdate head, Collection<SegmentUpdate> segments, int limit) {
    // Numbers that are not known yet count as if every segment were a part of its own.
    int most = segments.size();
    long others = Records.UPDATE.size(part(head, most, most, List.of()));
    List<Integer> runs = new ArrayList<>();
    int run = 0;
    boolean packed = false;
    long room = limit - Records.UPDATE.size(part(head, 0, most, List.of()));
    for (SegmentUpdate segment : segments) {
      long cost = Records.UPDATE.size(part(head, most, most, List.of(segment))) - others;
      packed |= PackedValues.isPacked(segment);
      if (run > 0 && cost > room - headroom(packed, limit)) {
        packed = PackedValues.isPacked(segment);
        runs.add(run);
        run = 0;
        room = limit - others;
      }
      if (cost > room) {
        throw new IllegalArgumentException(
            "segment %d needs %d bytes, but a record has room for %d"
                .formatted(segment.segment(), cost, room));
      }
      run++;
      room -= cost;
    }
    runs.add(run);
    return runs;
  }

  private static ClientUpdate part(
      ClientUpdate whole, int part, int parts, List<SegmentUpdate> segments) {
    return new ClientUpdate(
        whole.clientId(),
        whole.session(),
        whole.planId(),
        whole.round(),
        part,
        parts,
        whole.samples(),
        part == 0 ? whole.metrics() : Map.of(),
        segments);
  }
}
