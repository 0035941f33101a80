// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.Internal;
import anabranch.server.runs.sites.Outbox;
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
@Internal
public record RunQueue(int maxRuns, ToIntFunction<String> slotsOf) {
  private static final Comparator<ActiveRun> ORDER =
      Comparator.comparingLong(each -> each.run().status().queuedAt);

  /** Starts the runs that can start, in the order of the queue. Returns whether there was one. */
  public boolean schedule(Collection<ActiveRun> active) {
    boolean hasStarted = false;
    List<ActiveRun> ready = active.stream().filter(ActiveRun::isReady).sorted(ORDER).toList();
    for (ActiveRun next : ready) {
      List<ActiveRun> running = active.stream().filter(ActiveRun::hasSlot).toList();
      List<String> willing =
          next.run().sitesIn(Outbox.Entry.READY, Outbox.Entry.RUNNING, Outbox.Entry.FINISHED);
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
              ? "waiting for another run to end (--max-runs %d)".formatted(maxRuns)
              : "waiting for another run to end at %s (max_runs in site.yaml)"
                  .formatted(String.join(", ", busy)));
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
            .map(each -> each.run().status().sites.get(site))
            .filter(
                entry ->
                    entry != null
                        && List.of(Outbox.Entry.READY, Outbox.Entry.RUNNING)
                            .contains(entry.state()))
            .count()
        >= slotsOf.applyAsInt(site);
  }
}
