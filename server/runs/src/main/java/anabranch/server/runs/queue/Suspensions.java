// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;

/**
 * Bounds what suspended runs keep. A run that exceeds a bound stays failed with its results, and
 * loses its topics and checkpoint.
 */
@Internal
public final class Suspensions {
  public static final Duration KEPT = Duration.ofDays(30);
  public static final Duration NOTICE = Duration.ofDays(7);

  /** Of runs that have started. The others take no more space than they did in the queue. */
  static final int MOST = 20;

  private static final int MANY = 15;

  private Suspensions() {}

  public static String deadline(Instant now, Duration time) {
    return now.plus(time).truncatedTo(ChronoUnit.SECONDS).toString();
  }

  /** Changes the statuses of the runs that are near a bound or past it. The caller stores them. */
  public static void enforce(List<Run> runs, Instant now, Consumer<String> warn) {
    for (Run run : runs) {
      RunStatus status = run.status();
      if (!status.isSuspended() || !isEnding(status, now)) {
        continue;
      }
      if (!status.warned) {
        // The notice is given in full, also if the server was stopped when it was due.
        status.warned = true;
        status.resumableUntil = deadline(now, NOTICE);
        warn.accept(expiry(run));
      } else if (Instant.parse(status.resumableUntil).isBefore(now)) {
        giveUp(run, "it was not resumed in time", warn);
      }
    }
    List<Run> started = leastProgressFirst(runs);
    for (Run run : started.subList(0, Math.max(0, started.size() - MOST))) {
      giveUp(run, "more than %d runs were suspended".formatted(MOST), warn);
    }
  }

  /** What the operator should know about the bounds now. */
  public static List<String> warnings(List<Run> runs) {
    List<String> warnings = new ArrayList<>();
    runs.stream()
        .filter(run -> run.status().isSuspended() && run.status().warned)
        .forEach(run -> warnings.add(expiry(run)));
    crowding(runs).forEach(warnings::add);
    return warnings;
  }

  /** Empty unless the number of suspended runs is near its bound. */
  public static List<String> crowding(List<Run> runs) {
    List<Run> started = leastProgressFirst(runs);
    return started.size() < MANY
        ? List.of()
        : List.of(
            ("%d runs are suspended. Beyond %d, the one with the fewest rounds, now run %d, can no"
                    + " longer be resumed: resume or stop some")
                .formatted(started.size(), MOST, started.get(0).id()));
  }

  private static boolean isEnding(RunStatus status, Instant now) {
    return Instant.parse(status.resumableUntil).minus(NOTICE).isBefore(now);
  }

  private static String expiry(Run run) {
    return "run %d loses its checkpoint at %s: continue it with 'anabranch run resume %1$d'"
        .formatted(run.id(), run.status().resumableUntil);
  }

  private static List<Run> leastProgressFirst(List<Run> runs) {
    return runs.stream()
        .filter(run -> run.status().isSuspended() && run.status().result != null)
        .sorted(
            Comparator.comparingLong((Run run) -> run.status().result.version())
                .thenComparingInt(Run::id))
        .toList();
  }

  private static void giveUp(Run run, String why, Consumer<String> warn) {
    run.status().endSuspension();
    run.status().reason += "; it can no longer be resumed, because " + why;
    warn.accept(
        "run %d keeps its results but can no longer be resumed, because %s"
            .formatted(run.id(), why));
  }
}
