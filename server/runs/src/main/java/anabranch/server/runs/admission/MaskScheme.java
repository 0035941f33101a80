// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static anabranch.server.runs.store.Problems.require;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.message.Protection;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;

/** Chooses how a masked run's sums are unmasked, and checks what masks between sites need. */
final class MaskScheme {
  static final String ADD_SERVERS =
      "Under 'serve', add each with 'anabranch invite NAME --role opener'. On a cluster,"
          + " name them with 'run-manager --openers'";

  private static final String OPENING_DEADLINE = "protection.opening-deadline";

  private MaskScheme() {}

  /**
   * Returns the settings with the scheme. It is stored, so a run keeps it if servers are added.
   *
   * @param given the requested settings over those of the server
   * @param servers the unmasking servers that the server has
   */
  static Map<String, String> chosen(
      Map<String, String> given, Map<String, String> requested, List<String> servers) {
    Map<String, String> all = new TreeMap<>(given);
    if (RunSettings.protection(given) == Protection.Kind.MASKED && servers.isEmpty()) {
      all.putIfAbsent(RunDefinition.SCHEME, Protection.Scheme.BETWEEN_SITES.keyword());
    }
    if (RunSettings.masksBetweenSites(all) && !requested.containsKey(OPENING_DEADLINE)) {
      // The server's value is for its unmasking servers.
      all.remove(OPENING_DEADLINE);
    }
    return all;
  }

  /** The sites would refuse too. They can shorten a training update, but not an exact sum. */
  static void requireNoOpenSum(Run run, BooleanSupplier hasOpenRound) throws IOException {
    require(
        !run.definition().masksBetweenSites()
            || run.trains()
            || !run.hasClosedRound() && !hasOpenRound.getAsBoolean(),
        "run %d has begun a sum of all its sites, and a second one without some would reveal their values: bring them back, or submit it again with --sites",
        run.id());
  }

  /** Asks the topics, because the run store has the open round only while the run has a job. */
  static boolean hasOpenRound(Run run, KafkaConnection admin) {
    if (run.status().startedAt() == null || run.definition().sharesJob()) {
      return false;
    }
    try (AnnouncementReader plans = new AnnouncementReader(admin, run.topics())) {
      return plans.poll(Duration.ZERO).stream().anyMatch(head -> head.plan() != null);
    }
  }
}
