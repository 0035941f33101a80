// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SplittableRandom;

/**
 * Something that goes wrong once.
 *
 * @param kind what it begins with
 * @param site whose line or process it is, 0 for the server's processes
 * @param moment in rounds: 3.5 is in the middle of the fourth
 * @param seconds until somebody puts it right
 */
record Fault(Event.Kind kind, int site, double moment, double seconds) {

  /** What a supervisor takes to notice that a process is gone. */
  private static final double SUPERVISOR_SECONDS = 3;

  private static final double BROKER_AWAY_SECONDS = 120;
  private static final double DISK_FULL_SECONDS = 30;
  private static final double HUNG_SECONDS = 30;

  /** Who dies in turn. */
  private static final List<Event.Kind> KILLS =
      List.of(
          Event.Kind.SITE_KILLED,
          Event.Kind.TASK_MANAGER_KILLED,
          Event.Kind.JOB_MANAGER_KILLED,
          Event.Kind.BROKER_KILLED);

  /**
   * A cut of every line and all kills, each at a random moment between the first round and the
   * last, which might be over too soon.
   */
  static List<Fault> plan(OutageSettings settings) {
    SplittableRandom random = new SplittableRandom(settings.seed());
    List<Fault> faults = new ArrayList<>();
    if (settings.cutSeconds() > 0) {
      for (int site = 1; site <= settings.sites(); site++) {
        double moment = moment(random, settings);
        faults.add(new Fault(Event.Kind.CUT, site, moment, settings.cutSeconds()));
      }
    }
    if (settings.system() == OutageSystem.FLARE) {
      return sorted(faults);
    }
    for (int kill = 0; kill < settings.kills(); kill++) {
      Event.Kind kind = KILLS.get(kill % KILLS.size());
      int site = kind == Event.Kind.SITE_KILLED ? 1 + random.nextInt(settings.sites()) : 0;
      faults.add(new Fault(kind, site, moment(random, settings), SUPERVISOR_SECONDS));
    }
    if (settings.harsh()) {
      faults.add(
          new Fault(Event.Kind.BROKER_KILLED, 0, moment(random, settings), BROKER_AWAY_SECONDS));
      faults.add(new Fault(Event.Kind.DISK_FULL, 0, moment(random, settings), DISK_FULL_SECONDS));
      faults.add(
          new Fault(Event.Kind.TASK_MANAGER_HUNG, 0, moment(random, settings), HUNG_SECONDS));
    }
    return sorted(faults);
  }

  private static List<Fault> sorted(List<Fault> faults) {
    return faults.stream().sorted(Comparator.comparingDouble(Fault::moment)).toList();
  }

  private static double moment(SplittableRandom random, OutageSettings settings) {
    return 1 + random.nextDouble() * (settings.rounds() - 2);
  }

  /** What ends it. */
  Event.Kind end() {
    return kind.end().orElseThrow();
  }

  /** Whether both strike the same process or line: one has to be over before the other begins. */
  boolean strikesWhere(Fault other) {
    return site == other.site && end() == other.end();
  }
}
