// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Deliveries;
import anabranch.protocol.message.RoundProgress;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A run's open round, as {@code status.json} has it.
 *
 * @param deadline null while the sites cannot read the plan yet
 * @param waiting how many sites can still deliver
 * @param waitingFor some of those, each with what is known about it
 */
@Internal
public record OpenRound(
    long number,
    String openedAt,
    String deadline,
    int selected,
    int delivered,
    int waiting,
    Map<String, String> waitingFor) {

  private static final int MAX_NAMES = 20;

  /**
   * @param sites their states in the run, which know of faults that the job does not see
   * @param isOverdue whether a site has missed a heartbeat
   */
  public static OpenRound of(
      RoundProgress progress, Map<String, SiteState> sites, Predicate<String> isOverdue) {
    Deliveries all = progress.deliveries();
    Map<String, String> awaited = new TreeMap<>();
    Stream.concat(all.missing().clientIds().stream(), all.incomplete().clientIds().stream())
        .limit(MAX_NAMES)
        .forEach(site -> awaited.put(site, why(site, all, sites.get(site), isOverdue.test(site))));
    int waiting = all.missing().count() + all.incomplete().count();
    return new OpenRound(
        progress.round(),
        progress.openedAt().toString(),
        Objects.toString(all.deadline(), null),
        waiting + all.delivered().count() + all.refused().count(),
        all.delivered().count(),
        waiting,
        awaited);
  }

  private static String why(String site, Deliveries all, SiteState state, boolean isOverdue) {
    if (state != null && !(state.is(SiteState.Kind.RUNNING) && state.detail().isEmpty())) {
      return state.toString();
    }
    // The job reports a site's last sign of work, however old that is.
    if (isOverdue) {
      return "its heartbeat is overdue";
    }
    return all.incomplete().clientIds().contains(site)
        ? "uploading, " + all.details().getOrDefault(site, "some parts")
        : all.details().getOrDefault(site, "no update yet");
  }
}
