// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.server.runs.store.SiteState.Kind;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToIntFunction;

/**
 * Decides which runs get the slots of the server and of the sites.
 *
 * @param maxRuns the server's slots
 * @param slotsOf each site
 */
record Scheduler(int maxRuns, ToIntFunction<String> slotsOf) {
  private static final Comparator<ActiveRun> ORDER =
      Comparator.comparingLong(each -> each.status().queuedAt());

  /** Starts the runs that can start, in the order of the queue. Returns whether there was one. */
  boolean schedule(Collection<ActiveRun> active) {
    boolean hasStarted = false;
    List<ActiveRun> ready = active.stream().filter(ActiveRun::isReady).sorted(ORDER).toList();
    for (ActiveRun next : ready) {
      List<ActiveRun> running = active.stream().filter(ActiveRun::hasSlot).toList();
      List<String> willing = new Attendance(next.run()).willing();
      List<String> busy =
          running.size() >= maxRuns
              ? List.of()
              : willing.stream().filter(site -> isBusy(site, running)).toList();
      if (running.size() < maxRuns
          && willing.size() - busy.size() >= next.run().current().neededSites()) {
        next.start();
        hasStarted = true;
        continue;
      }
      next.awaitSlot(
          busy.isEmpty()
              ? "waiting for another run to end (--max-runs " + maxRuns + ")"
              : "waiting for another run to end at "
                  + String.join(", ", busy)
                  + " (max_runs in site.yaml)");
      running.forEach(ActiveRun::yieldIfStalled);
    }
    // Each may have a slot that another needs, so all but the first give way, even to no new run.
    active.stream()
        .filter(ActiveRun::isCrowdedOut)
        .sorted(ORDER)
        .skip(1)
        .forEach(ActiveRun::yieldIfStalled);
    return hasStarted;
  }

  private boolean isBusy(String site, List<ActiveRun> running) {
    return running.stream()
            .map(each -> each.status().sites().get(site))
            .filter(entry -> entry != null && entry.is(Kind.READY, Kind.RUNNING))
            .count()
        >= slotsOf.applyAsInt(site);
  }
}
