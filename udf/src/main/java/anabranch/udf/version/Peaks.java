// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.MaskWords;
import anabranch.protocol.privacy.ScaledWords;
import anabranch.udf.message.Sealed;
import anabranch.udf.state.Places.Entries;
import java.util.Arrays;
import java.util.Objects;

/**
 * Puts the steps of scaled masked words into plans. Like {@link Elections}, they are known only
 * after the plan has been drafted, and change only with a new version.
 *
 * @param latest by segment, the peak of its last sum
 */
record Peaks(ModelManifest manifest, Entries<Integer, Long> latest) {

  void record(Sealed segment) {
    if (segment.extent() != null) {
      latest.put(segment.segment(), segment.extent().peak());
    }
  }

  Announcement complete(Announcement draft) {
    if (draft.plan() == null
        || MaskWords.of(draft.plan().training()).orElse(null) != MaskWords.SCALED) {
      return draft;
    }
    long[] peaks = new long[manifest.segments().size()];
    Arrays.setAll(peaks, segment -> Objects.requireNonNullElse(latest.get(segment), 0L));
    return ScaledWords.addTo(draft, peaks);
  }

  /** For the report of a round; empty if no value was clamped. */
  static String note(long clamped) {
    return clamped <= 0
        ? ""
        : "sites clamped %d changes that had outgrown the range of protection.words: scaled"
            .formatted(clamped);
  }
}
