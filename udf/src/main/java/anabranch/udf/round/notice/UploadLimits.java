// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.notice;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Lossless;
import anabranch.udf.round.lifecycle.OpenRound;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;

/** Names the sites whose uploads the broker has held back because of their login's quota. */
@Internal
public final class UploadLimits {

  private static final int MAX_NAMES = 5;

  private UploadLimits() {}

  /** Returns the text for the report. To limit repetition, only rounds 2, 4 and so on get one. */
  public static String note(OpenRound round) {
    if (Long.bitCount(round.plan().round()) > 1) {
      return "";
    }
    SortedMap<String, Double> delays = new TreeMap<>();
    round
        .completeByClient()
        .forEach((site, update) ->
            delays.put(site, update.metrics().getOrDefault(Lossless.THROTTLED_SECONDS, 0.0)));
    delays.values().removeIf(seconds -> !(seconds > 0));
    if (delays.isEmpty()) {
      return "";
    }
    List<String> named = delays.keySet().stream().limit(MAX_NAMES).toList();
    int more = delays.size() - named.size();
    return String.format(
        Locale.ROOT,
        "the upload limit delayed the previous update of %s%s by up to %d s:"
            + " raise it with 'anabranch invite NAME --force --max-upload RATE'",
        String.join(", ", named),
        more == 0 ? "" : " and %d more".formatted(more),
        Math.round(delays.values().stream().reduce(0.0, Math::max)));
  }
}
