// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.SiteState.Kind;
import anabranch.server.runs.watch.Watch.Job;
import java.time.Duration;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Decides when a run has held its slot for too long without a round. Giving way ends its processes
 * at the sites, so whatever may only be slow gets more time at the run's next turn.
 */
final class RunProgress {
  /** What a running run is doing, and how long it may do so between two open rounds. */
  private enum Activity {
    WORKING(Duration.ZERO, 0),
    /** Limited only because a site's code may hang. */
    LOADING(Duration.ofHours(1), 10),
    /** No cause is known, so the job may be restoring or publishing a large model. */
    IDLE(Duration.ofMinutes(1), 4),
    /** Other runs have the slots of its sites, and may be waiting for those that it has. */
    CROWDED_OUT(Duration.ofMinutes(1), 0),
    /** By an absent site, a pause or a failing job. */
    BLOCKED(Duration.ofMinutes(1), 0);

    private final Duration patience;
    private final int maxDoublings;

    Activity(Duration patience, int maxDoublings) {
      this.patience = patience;
      this.maxDoublings = maxDoublings;
    }
  }

  /**
   * @param lacksMembers whether too many sites or unmasking servers are absent
   * @param sites what each has reported
   * @param needed the sites without which no round opens
   * @param checkIns the offset of each site's newest, or null while they are unknown
   */
  record Observation(
      Job job,
      boolean lacksMembers,
      Map<String, SiteState> sites,
      int needed,
      Map<String, Long> checkIns) {}

  private final Map<Activity, Duration> spent = new EnumMap<>(Activity.class);
  private final Map<Activity, Integer> lostTurns = new EnumMap<>(Activity.class);
  private Activity activity = Activity.WORKING;
  private Map<String, SiteState> awaited = Map.of();
  private Map<String, Long> checkIns = Map.of();

  /** Those of processes that ended with the last turn. */
  private Map<String, Long> outdated = Map.of();

  /**
   * Call this whenever the run gets a slot.
   *
   * @param running the sites that have kept their process, because the run was queued only briefly
   */
  void beginTurn(List<String> running) {
    if (isStalled()) {
      lostTurns.merge(activity, 1, Integer::sum);
    }
    outdated = new HashMap<>(checkIns);
    running.forEach(outdated::remove);
    activity = Activity.WORKING;
    awaited = Map.of();
    spent.clear();
  }

  void completeRound() {
    lostTurns.clear();
    spent.clear();
    outdated = Map.of();
  }

  /**
   * @param elapsed since the last observation
   */
  void observe(Observation seen, Duration elapsed) {
    checkIns = seen.checkIns() == null ? checkIns : seen.checkIns();
    Map<String, SiteState> others = new TreeMap<>();
    int loading = 0;
    for (Map.Entry<String, SiteState> site : seen.sites().entrySet()) {
      SiteState report = site.getValue();
      if (report.is(Kind.READY)) {
        others.put(site.getKey(), SiteState.of(Kind.NO_SLOT, report.detail()));
      } else if (!report.is(Kind.RUNNING, Kind.FINISHED)) {
        others.put(site.getKey(), report);
      } else if (seen.checkIns() != null && !hasLoaded(site.getKey(), report)) {
        others.put(site.getKey(), SiteState.of(Kind.LOADING, report.detail()));
        loading++;
      }
    }
    boolean hasEnough = seen.sites().size() - others.size() >= seen.needed();
    activity = activityOf(seen, hasEnough, loading > 0);
    awaited = activity == Activity.LOADING || activity == Activity.CROWDED_OUT ? others : Map.of();
    if (activity == Activity.WORKING) {
      spent.clear();
    } else {
      spent.merge(activity, elapsed, Duration::plus);
    }
  }

  private boolean hasLoaded(String site, SiteState report) {
    return report.is(Kind.FINISHED)
        || checkIns.containsKey(site) && !checkIns.get(site).equals(outdated.get(site));
  }

  private static Activity activityOf(Observation seen, boolean hasEnough, boolean isLoading) {
    if (seen.lacksMembers() || seen.job() == Job.FAILING) {
      return Activity.BLOCKED;
    }
    if (!hasEnough) {
      // A round may be open from the last turn, and rounds that fail meanwhile may pause the job.
      return isLoading ? Activity.LOADING : Activity.CROWDED_OUT;
    }
    return switch (seen.job()) {
      case BUSY -> Activity.WORKING;
      case PAUSED -> Activity.BLOCKED;
      default -> Activity.IDLE;
    };
  }

  /** Whether it should give way to a run that is ready. */
  boolean isStalled() {
    int doublings = Math.min(lostTurns.getOrDefault(activity, 0), activity.maxDoublings);
    return spent
            .getOrDefault(activity, Duration.ZERO)
            .compareTo(activity.patience.multipliedBy(1L << doublings))
        > 0;
  }

  boolean isCrowdedOut() {
    return activity == Activity.CROWDED_OUT && isStalled();
  }

  /** While too few sites have started, what each of the others is doing. */
  Map<String, SiteState> awaited() {
    return awaited;
  }
}
