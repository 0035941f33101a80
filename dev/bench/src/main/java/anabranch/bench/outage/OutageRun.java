// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.protocol.message.Ledger;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Runs a federation to its last round, and does to it what its plan of faults says. */
final class OutageRun {

  private static final long PAUSE_MILLIS = 50;
  private static final double MEASURE_SECONDS = 5;
  private static final double ALMOST_COMPLETE = 0.99;

  /** Beside three cuts, without a completed round: then nothing more is to be expected. */
  private static final double PATIENCE_SECONDS = 900;

  private final OutageSettings settings;
  private final Path folder;
  private final PrintStream out;
  private final EventLog events;
  private final SiteNetwork network;

  /** Faults that are still to come. */
  private final Deque<Fault> ahead;

  /** Those that have begun, with the second at which they end. */
  private final Map<Fault, Double> open = new LinkedHashMap<>();

  /** The shortest round until now, in seconds. */
  private double usual = Double.MAX_VALUE;

  /**
   * @param folder of all that is on disk; a run that is there goes on
   */
  OutageRun(OutageSettings settings, Path folder, PrintStream out) throws Exception {
    this.settings = settings;
    this.folder = folder;
    this.out = out;
    List<Event> earlier = EventLog.all(folder);
    double seconds = earlier.isEmpty() ? 0 : earlier.get(earlier.size() - 1).at();
    events = EventLog.of(folder, "watcher", System.currentTimeMillis() - (long) (1e3 * seconds));
    long behind = earlier.stream().filter(event -> event.kind().end().isPresent()).count();
    ahead = new ArrayDeque<>(Fault.plan(settings));
    for (long i = 0; i < behind; i++) {
      ahead.remove();
    }
    network = new SiteNetwork(settings.sites());
  }

  OutageResult run() throws Exception {
    tell(events.add(Event.Kind.STARTED, 0, 0));
    Measurements measurements = new Measurements(folder, network, settings.sites());
    String failure = null;
    String sha256;
    Ledger ledger;
    int completed;
    try (RunningFederation federation = start()) {
      double progress = events.now();
      double measured = 0;
      int before = -1;
      while (!federation.hasEnded() && failure == null) {
        federation.look();
        double now = events.now();
        if (federation.completedRounds() > before) {
          if (before > 0) {
            usual = Math.min(usual, now - progress);
          }
          before = federation.completedRounds();
          progress = now;
          out.printf(Locale.ROOT, "%6.0f s  %d of %d rounds%n", now, before, settings.rounds());
        }
        disturb(federation);
        if (now > measured + MEASURE_SECONDS) {
          measurements.take(federation.peakRssBytes());
          measured = now;
        }
        if (now > progress + PATIENCE_SECONDS + 3 * settings.cutSeconds()) {
          failure = "no round was completed for %.0f s".formatted(now - progress);
        }
        Thread.sleep(PAUSE_MILLIS);
      }
      completed = federation.completedRounds();
      failure = failure == null ? federation.failure().orElse(null) : failure;
      measurements.take(federation.peakRssBytes());
      sha256 = federation.modelSha256().orElse(null);
      ledger = federation.ledger().orElse(null);
    }
    List<Event> all = EventLog.all(folder);
    double seconds = failure == null ? lastCompletion(all) : events.now();
    List<OutageResult.SiteFigures> sites = new ArrayList<>();
    for (int site = 1; site <= settings.sites(); site++) {
      sites.add(OutageResult.SiteFigures.of(site, all, measurements.line(site)));
    }
    return new OutageResult(
        settings,
        completed,
        failure,
        seconds,
        sha256,
        settings.system() == OutageSystem.ANABRANCH
            ? settings.training().expectedSha256(settings.rounds())
            : null,
        ledger,
        sites,
        measurements.peakRssBytes(),
        measurements.peakDiskBytes(),
        all.stream().filter(event -> event.kind() != Event.Kind.EPOCH_TRAINED).toList());
  }

  private static double lastCompletion(List<Event> events) {
    return events.stream()
        .filter(event -> event.kind() == Event.Kind.ROUND_COMPLETED)
        .mapToDouble(Event::at)
        .max()
        .orElse(0);
  }

  private RunningFederation start() throws Exception {
    return switch (settings.system()) {
      case ANABRANCH -> AnabranchFederation.start(settings, folder, network, events);
      case FLARE -> FlareFederation.start(settings, folder, network, events, out);
    };
  }

  private void disturb(RunningFederation federation) throws Exception {
    double part = Math.min(ALMOST_COMPLETE, federation.openSeconds() / usual);
    double moment = federation.completedRounds() + part;
    while (!ahead.isEmpty() && ahead.peek().moment() <= moment && !isStruck(ahead.peek())) {
      Fault fault = ahead.remove();
      tell(events.add(fault.kind(), fault.site(), federation.completedRounds()));
      if (fault.kind() == Event.Kind.CUT) {
        network.cut(fault.site());
      } else {
        federation.kill(fault);
      }
      open.put(fault, events.now() + fault.seconds());
    }
    for (Fault fault : List.copyOf(open.keySet())) {
      if (open.get(fault) <= events.now()) {
        open.remove(fault);
        if (fault.kind() == Event.Kind.CUT) {
          network.mend(fault.site());
        } else {
          federation.restart(fault);
        }
        tell(events.add(fault.end(), fault.site(), federation.completedRounds()));
      }
    }
  }

  private boolean isStruck(Fault next) {
    return open.keySet().stream().anyMatch(next::strikesWhere);
  }

  private void tell(Event event) {
    out.printf(
        Locale.ROOT,
        "%6.0f s  %s%s%n",
        event.at(),
        event.kind().name().toLowerCase(Locale.ROOT).replace('_', ' '),
        event.site() == 0 ? "" : " " + event.site());
  }
}
