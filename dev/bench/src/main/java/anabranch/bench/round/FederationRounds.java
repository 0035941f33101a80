// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.round;

import anabranch.client.topic.RoundReportReader;
import anabranch.protocol.avro.UpdateParts;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReport;
import anabranch.testbed.AnnouncementTail;
import anabranch.testbed.BenchFederation;
import anabranch.testbed.ProcessorTime;
import anabranch.testbed.RunningJob;
import anabranch.testbed.SyntheticModel;
import anabranch.testbed.Testbed;
import java.io.PrintStream;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Plays rounds of one federation after the other, with clients that train nothing. */
public final class FederationRounds {

  /** Long enough for a model of 100 MB on a line of 10 Mbit/s, there and back, three times. */
  private static final Duration PATIENCE = Duration.ofMinutes(10);

  private static final Duration POLL = Duration.ofMillis(500);

  private final Testbed testbed;
  private final PrintStream out;

  /**
   * @param out where each round is told
   */
  public FederationRounds(Testbed testbed, PrintStream out) {
    this.testbed = testbed;
    this.out = out;
  }

  /** Plays all rounds of a federation in a fresh TaskManager. */
  public CaseFigures play(RoundCase wanted, RoundSettings settings) throws Exception {
    return play(wanted, settings, (seconds, cpu) -> {});
  }

  /** The same, and passes the first round's seconds and CPU time to {@code firstRound}. */
  public CaseFigures play(
      RoundCase wanted, RoundSettings settings, BiConsumer<Double, ProcessorTime> firstRound)
      throws Exception {
    testbed.freshTaskManager();
    BenchFederation federation =
        testbed.federation(
            new SyntheticModel(wanted.parameters()),
            Stream.concat(
                    Stream.of("cohort.size=" + wanted.clients()), settings.configuration().stream())
                .toList());
    List<SegmentUpdate> update = federation.model().update(federation.config().encoding());
    List<LeanClient> clients =
        IntStream.range(0, wanted.clients())
            .mapToObj(
                number -> new LeanClient(federation, testbed.clientConnection(), number, update))
            .toList();
    try (RunningJob job =
            testbed.submit(federation, settings.parallelism(), settings.stateBackend());
        RoundReportReader reports =
            new RoundReportReader(federation.connection(), federation.topics());
        AnnouncementTail plans = new AnnouncementTail(federation, job)) {
      federation.checkIn(wanted.clients());
      Plan first = plans.awaitPlan(1, PATIENCE).plan();
      List<Double> checkpoints = new ArrayList<>();
      List<Played> timed = play(plans, reports, settings, checkpoints, firstRound);
      return new CaseFigures(
          timed.stream().map(Played::seconds).toList(),
          List.copyOf(checkpoints),
          timed.stream().map(Played::cpu).toList(),
          bytes(federation, first, update),
          testbed.peakRssBytes(),
          testbed.peakHeapBytes());
    } finally {
      clients.forEach(LeanClient::close);
    }
  }

  /** Plays from the plan of round 1 on; the checkpoints are those of {@link CaseFigures}. */
  private List<Played> play(
      AnnouncementTail plans,
      RoundReportReader reports,
      RoundSettings settings,
      List<Double> checkpoints,
      BiConsumer<Double, ProcessorTime> firstRound) {
    List<Played> timed = new ArrayList<>();
    Queue<Played> untold = new ArrayDeque<>();
    Queue<RoundReport> come = new ArrayDeque<>();
    long begun = System.currentTimeMillis();
    long warm = begun + settings.warmUp().toMillis();
    ProcessorTime before = testbed.processorTime();
    for (long round = 1, next; timed.size() < settings.rounds(); round = next) {
      next = plans.awaitPlan(round + 1, PATIENCE).plan().round();
      long now = System.currentTimeMillis();
      ProcessorTime after = testbed.processorTime();
      boolean isTimed = round > 1 && begun >= warm;
      Played played = new Played(next - 1, begun, now, after.since(before), isTimed);
      if (round == 1) {
        firstRound.accept(played.seconds(), played.cpu());
      }
      if (isTimed) {
        timed.add(played);
      }
      untold.add(played);
      // Whoever waited longer for the report would see the next plan too late.
      come.addAll(reports.poll(Duration.ofMillis((now - begun) / 100)));
      tell(come, untold, checkpoints);
      begun = now;
      before = after;
    }
    while (!untold.isEmpty()) {
      come.addAll(reports.poll(POLL));
      tell(come, untold, checkpoints);
    }
    return timed;
  }

  private static long bytes(BenchFederation federation, Plan plan, List<SegmentUpdate> update) {
    return UpdateParts.split(BenchFederation.answer(plan, 0, update)).stream()
        .mapToLong(part -> federation.record(0, part).value().length)
        .sum();
  }

  /** Each round has one report, which may come before its end is seen here, and in order. */
  private void tell(Queue<RoundReport> come, Queue<Played> untold, List<Double> checkpoints) {
    while (!come.isEmpty() && !untold.isEmpty()) {
      RoundReport report = come.remove();
      if (report.round() < untold.element().round()) {
        continue; // the plan behind it was not announced
      }
      Played played = untold.remove();
      tell(report, played);
      if (played.timed()) {
        checkpoints.add(played.seconds() - played.secondsTo(report.timing().announcedAt()));
      }
    }
  }

  private void tell(RoundReport report, Played played) {
    // There is none where only updates for earlier plans count.
    Instant first = report.timing().firstUpdateAt();
    out.printf(
        "round %d  %5.2f s: %sclosed %.2f, announced %.2f; CPU s: %s%n",
        report.round(),
        played.seconds(),
        first == null ? "" : "first update after %.2f, ".formatted(played.secondsTo(first)),
        played.secondsTo(report.timing().closedAt()),
        played.secondsTo(report.timing().announcedAt()),
        played.cpu().text());
  }

  /**
   * From one plan to the next, in milliseconds since 1970.
   *
   * @param round the last one that ended between them
   */
  private record Played(long round, long begun, long ended, ProcessorTime cpu, boolean timed) {

    double seconds() {
      return (ended - begun) / 1e3;
    }

    double secondsTo(Instant time) {
      return (time.toEpochMilli() - begun) / 1e3;
    }
  }
}
