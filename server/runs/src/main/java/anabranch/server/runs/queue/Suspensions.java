// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunEvent;
import anabranch.server.runs.store.RunStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.BiConsumer;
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

  /**
   * @param change gets the events of the runs that are near a bound or past it
   */
  static void enforce(
      List<Run> runs, Instant now, BiConsumer<Run, RunEvent> change, Consumer<String> warn) {
    List<Run> kept = new ArrayList<>();
    for (Run run : runs) {
      RunStatus status = run.status();
      if (!status.isSuspended()) {
        continue;
      }
      Instant until = Instant.parse(status.resumableUntil());
      if (status.isWarned() && until.isBefore(now)) {
        giveUp(run, "it was not resumed in time", change, warn);
        continue;
      }
      kept.add(run);
      if (!status.isWarned() && until.minus(NOTICE).isBefore(now)) {
        // The notice is given in full, also if the server was stopped when it was due.
        RunEvent notice = new RunEvent.ExpiryAnnounced(now.plus(NOTICE));
        change.accept(run, notice);
        if (!isRefusedAtOnce(run)) {
          warn.accept(expiry(run.after(notice, now)));
        }
      }
    }
    // Runs that were refused at once have a bound of their own, so that they displace no other.
    for (boolean refused : List.of(false, true)) {
      List<Run> started = firstToGo(kept, refused);
      for (Run run : started.subList(0, Math.max(0, started.size() - MOST))) {
        String why = "more than %d runs were %s".formatted(MOST, refused ? "refused" : "suspended");
        giveUp(run, why, change, warn);
      }
    }
  }

  /** What the operator should know about the bounds now. */
  static List<String> warnings(List<Run> runs) {
    List<String> warnings = new ArrayList<>();
    runs.stream()
        .filter(run -> run.status().isSuspended() && run.status().isWarned())
        .filter(run -> !isRefusedAtOnce(run))
        .forEach(run -> warnings.add(expiry(run)));
    warnings.addAll(crowding(runs));
    return warnings;
  }

  /** Empty unless the number of suspended runs is near its bound. */
  static List<String> crowding(List<Run> runs) {
    List<Run> started = firstToGo(runs, false);
    return started.size() < MANY
        ? List.of()
        : List.of(
            ("%d runs are suspended. Beyond %d, the one with the fewest rounds, now run %d, can no"
                    + " longer be resumed: resume or stop some")
                .formatted(started.size(), MOST, started.get(0).id()));
  }

  /** Such a run has trained nothing, so submitting it again costs as little as resuming it. */
  private static boolean isRefusedAtOnce(Run run) {
    RunStatus.Result result = run.status().result();
    return run.status().isRefused() && (!run.trains() || result == null || result.version() == 0);
  }

  private static String expiry(Run run) {
    return "run %d loses its checkpoint at %s: continue it with 'anabranch run resume %1$d'"
        .formatted(run.id(), run.status().resumableUntil());
  }

  private static List<Run> firstToGo(List<Run> runs, boolean refused) {
    return runs.stream()
        .filter(run -> run.status().isSuspended() && run.status().result() != null)
        .filter(run -> isRefusedAtOnce(run) == refused)
        .sorted(
            Comparator.comparingLong((Run run) -> refused ? 0 : run.status().result().version())
                .thenComparingInt(Run::id))
        .toList();
  }

  private static void giveUp(
      Run run, String why, BiConsumer<Run, RunEvent> change, Consumer<String> warn) {
    change.accept(run, new RunEvent.Expired(why));
    if (!isRefusedAtOnce(run)) {
      warn.accept(
          "run %d keeps its results but can no longer be resumed, because %s"
              .formatted(run.id(), why));
    }
  }
}
