// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Follows the announcements to find the oldest model that a site may still be downloading: that of
 * the first plan which selected the site after its last update.
 */
final class NeededVersions {

  /** Stands for the sites of a plan that does not list them. No site has an empty name. */
  private static final String UNLISTED = "";

  /**
   * A model that a site was asked to train.
   *
   * @param askedAt when a plan last selected the site
   * @param publishedAt of its newest block; records published later may not replace any yet
   * @param deltasSince the time from which deltas lead to it
   */
  record Needed(long askedAt, long publishedAt, long deltasSince) {

    static Needed of(Announcement announcement, long now) {
      long newest =
          announcement.blocks().stream().mapToLong(BlockVersion::publishedAt).max().orElse(0);
      return new Needed(
          now,
          newest,
          announcement.blocks().stream()
              .filter(block -> !block.isWhole())
              .mapToLong(block -> block.newestWhole().publishedAt())
              .min()
              .orElse(newest));
    }

    Needed and(Needed other) {
      return new Needed(
          Math.max(askedAt, other.askedAt),
          Math.min(publishedAt, other.publishedAt),
          Math.min(deltasSince, other.deltasSince));
    }
  }

  private final Duration longestRound;
  private final Map<String, Needed> bySite = new HashMap<>();
  private long planId;

  NeededVersions(Duration longestRound) {
    this.longestRound = longestRound;
  }

  void take(Announcement announcement, long now) {
    Plan plan = announcement.plan();
    if (plan != null && plan.planId() == planId) {
      // A repeated announcement also repeats the receipts of the round before.
      return;
    }
    if (announcement.receipts() != null) {
      announcement.receipts().receipts().forEach(each -> take(each.clientId(), each.outcome()));
      announcement.receipts().earlier().forEach(each -> take(each.clientId(), each.outcome()));
    }
    if (plan != null) {
      planId = plan.planId();
      for (String site : plan.draw() == null ? plan.cohort() : List.of(UNLISTED)) {
        bySite.merge(site, Needed.of(announcement, now), Needed::and);
      }
    }
  }

  private void take(String site, Outcome outcome) {
    if (outcome == Outcome.FOLDED) {
      bySite.remove(site);
    }
  }

  /** What the sites that have not answered need; empty if all have, or have had their time. */
  Optional<Needed> oldest(long now) {
    bySite.values().removeIf(needed -> needed.askedAt() < now - longestRound.toMillis());
    return bySite.values().stream().reduce(Needed::and);
  }
}
