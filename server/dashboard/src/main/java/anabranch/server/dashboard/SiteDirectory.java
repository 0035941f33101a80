// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Deliveries;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundProgress;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.signature.RecordSignature;
import com.fasterxml.jackson.annotation.JsonValue;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/** The status of every site, from check-ins, the roster, reports and progress. Thread-safe. */
final class SiteDirectory {

  private static final int MAX_SITES = 100_000;
  private static final int MAX_ROWS = 100;
  private static final int MAX_REFUSED_CHECK_INS = 2_000;
  private static final int MAX_SIGNERS = 4;

  /** An outlier's effect outlasts its round, and the operator may not be watching. */
  private static final int OUTLIER_ROUNDS = 100;

  /** In the order in which sites are listed: those that need attention come first. */
  enum Status {
    REJECTED,
    OUTLIER,
    SKIPPED,
    MISSING,
    NEVER_JOINED,
    WORKING,
    UPLOADING,
    SELECTED,
    DELIVERED,
    IDLE,
    LEFT,
    REVOKED;

    @JsonValue
    String label() {
      return name().toLowerCase(Locale.ROOT).replace('_', ' ');
    }
  }

  /**
   * @param lastSeen in milliseconds since 1970; null if never
   * @param rounds to which it has contributed
   * @param share of the weight, as the mean over the completed rounds
   */
  record Row(String name, Status status, String detail, Long lastSeen, int rounds, double share) {}

  /**
   * @param counts of all sites, whatever the filter
   * @param matching the number of sites that match the filter, of which {@code rows} has the first
   * @param complete false if there are more sites than the dashboard follows
   */
  record Listing(Map<Status, Integer> counts, int matching, List<Row> rows, boolean complete) {}

  private record Answer(Status status, String detail) {}

  /**
   * @param signer {@link Bytes#EMPTY} without a valid signature
   */
  private record CheckIn(
      String name,
      Bytes signer,
      long number,
      long session,
      boolean ready,
      String place,
      long time) {}

  private static final class Site {
    private Enrolment enrolment;

    /** The newest check-in under this name by each signer. The roster may be read later. */
    private final Map<Bytes, CheckIn> checkIns = new LinkedHashMap<>();

    private SiteNotice outlier;
    private long lastSeen;
    private int rounds;
    private double shares;
    private SiteNotice missed;

    /** Why it did not deliver in the last round that selected it; null if it did. */
    private Answer problem;

    private long problemRound;

    void setProblem(long round, Status status, String detail) {
      problem = new Answer(status, "round " + round + ": " + detail);
      problemRound = round;
    }
  }

  private final Map<String, Site> sites = new HashMap<>();
  private final Map<String, String> refusedCheckIns = new LinkedHashMap<>();
  private final Map<Bytes, String> owners = new HashMap<>();
  private final Map<Bytes, CheckIn> newestByKey = new HashMap<>();
  private Map<String, Answer> answers = Map.of();
  private long answeredPlan;
  private Long openPlan;
  private Set<String> selected = Set.of();
  private long newestRound;
  private int completedRounds;
  private boolean complete = true;

  /** Beyond the limit it returns a site that is not kept. */
  private Site site(String name) {
    if (sites.size() >= MAX_SITES && !sites.containsKey(name)) {
      complete = false;
      return new Site();
    }
    return sites.computeIfAbsent(name, unused -> new Site());
  }

  /**
   * @param checkIn null for a tombstone
   * @param place the record's partition and offset
   * @param signature null unless it fits the record
   * @return whether the record decides the site's status
   */
  synchronized boolean checkIn(
      String name, ClientCheckIn checkIn, String place, long time, RecordSignature signature) {
    if (checkIn == null && !sites.containsKey(name)) {
      return false;
    }
    Site site = site(name);
    Bytes signer = signature == null ? Bytes.EMPTY : signature.key();
    CheckIn before = site.checkIns.get(signer);
    if (signature != null && before != null && signature.number() <= before.number()) {
      // Anyone can replay a signed record.
      return false;
    }
    boolean ready = checkIn != null && checkIn.status() == ClientCheckIn.Status.READY;
    long session = checkIn == null ? 0 : checkIn.session();
    if (!ready
        && checkIn != null
        && before != null
        && before.ready()
        && before.session() != session) {
      // As in the job, a replaced process does not take its successor with it.
      return false;
    }
    CheckIn next =
        new CheckIn(
            name, signer, signature == null ? 0 : signature.number(), session, ready, place, time);
    site.checkIns.remove(signer);
    site.checkIns.put(signer, next);
    if (site.checkIns.size() > MAX_SIGNERS) {
      site.checkIns.remove(
          site.checkIns.keySet().stream()
              .filter(key -> !owns(key, name))
              .findFirst()
              .orElseThrow());
    }
    if (signature != null && (newestByKey.size() < MAX_SITES || owners.containsKey(signer))) {
      newestByKey.merge(signer, next, (old, now) -> now.number() > old.number() ? now : old);
    }
    return next.equals(checkInOf(site));
  }

  private boolean owns(Bytes key, String name) {
    Site site = sites.get(name);
    return site != null && site.enrolment != null && site.enrolment.key().equals(key);
  }

  /** For an enrolled site, only what its own key signed. */
  private static CheckIn checkInOf(Site site) {
    return site.enrolment != null
        ? site.checkIns.get(site.enrolment.key())
        : site.checkIns.values().stream().reduce((first, second) -> second).orElse(null);
  }

  /** Puts a rejected record down to the owner of the key that signed it, if that is another. */
  synchronized DiagnosticTopics.Rejection attribute(DiagnosticTopics.Rejection rejection) {
    String owner =
        Set.of("FOREIGN_KEY", "NOT_ENROLLED").contains(rejection.reason())
                && rejection.signer() != null
            ? owners.get(rejection.signer())
            : null;
    return owner == null || owner.equals(rejection.clientId())
        ? rejection
        : new DiagnosticTopics.Rejection(
            rejection.time(),
            owner,
            rejection.reason(),
            "%s's key signed it as %s: %s"
                .formatted(owner, rejection.clientId(), rejection.detail()),
            rejection.signer());
  }

  synchronized void notice(SiteNotice notice) {
    if (notice.kind() == SiteNotice.Kind.OUTLIER) {
      site(notice.clientId()).outlier = notice;
    } else if (notice.kind() == SiteNotice.Kind.MISSED) {
      site(notice.clientId()).missed = notice;
    }
  }

  synchronized void checkInRefused(String place, String reason) {
    refusedCheckIns.put(place, reason);
    if (refusedCheckIns.size() > MAX_REFUSED_CHECK_INS) {
      refusedCheckIns.remove(refusedCheckIns.keySet().iterator().next());
    }
  }

  /**
   * @param enrolment null for a tombstone
   */
  synchronized void enrol(String name, Enrolment enrolment) {
    Site site = site(name);
    if (site.enrolment != null) {
      owners.remove(site.enrolment.key(), name);
    }
    if (enrolment != null) {
      owners.put(enrolment.key(), name);
    }
    site.enrolment = enrolment;
    if (enrolment == null && site.lastSeen == 0 && site.checkIns.isEmpty()) {
      sites.remove(name);
    }
  }

  /**
   * @param plan null if no round is open
   */
  synchronized void open(Plan plan) {
    openPlan = plan == null ? null : plan.planId();
    selected = plan == null ? Set.of() : Set.copyOf(plan.cohort());
  }

  synchronized void take(RoundProgress progress, long time) {
    Map<String, Answer> before = progress.planId() == answeredPlan ? answers : Map.of();
    answers = answersOf(progress.deliveries());
    answeredPlan = progress.planId();
    answers.forEach((name, answer) -> {
      if (answer.status() != Status.SELECTED && !answer.equals(before.get(name))) {
        seen(name, time);
      }
    });
  }

  /** A report that comes again is ignored. */
  synchronized void take(RoundReport report) {
    if (report.round() <= newestRound) {
      return;
    }
    newestRound = report.round();
    // A report has no time for each update. None of them can have arrived before this one.
    Instant first = report.timing().firstUpdateAt();
    long earliest = (first == null ? report.timing().openedAt() : first).toEpochMilli();
    if (report.deliveries() != null) {
      // Where the round had no need or no time to wait for a site, the site is not at fault.
      Instant deadline = report.deliveries().deadline();
      boolean hadTime = deadline != null && !report.timing().closedAt().isBefore(deadline);
      answersOf(report.deliveries())
          .forEach((name, answer) -> closed(name, answer, report.round(), hadTime, earliest));
      for (String name : report.deliveries().left()) {
        site(name).setProblem(report.round(), Status.MISSING, "left during the round");
      }
    }
    boolean trained =
        report.outcome() == RoundOutcome.COMPLETED && !report.contributions().isEmpty();
    completedRounds += trained ? 1 : 0;
    double total = report.contributions().stream().mapToDouble(Contribution::weight).sum();
    report
        .contributions()
        .forEach(contribution -> {
          Site site = seen(contribution.clientId(), earliest);
          site.rounds++;
          site.shares += trained && total > 0 ? contribution.weight() / total : 0;
          site.problem = null;
        });
  }

  private void closed(String name, Answer answer, long round, boolean hadTime, long time) {
    Site site = answer.status() == Status.SELECTED ? site(name) : seen(name, time);
    if (answer.status() == Status.DELIVERED) {
      site.problem = null;
    } else if (answer.status() == Status.REJECTED || answer.status() == Status.SKIPPED) {
      site.setProblem(round, answer.status(), answer.detail());
    } else if (hadTime) {
      String arrived = answer.status() == Status.SELECTED ? "no update" : answer.detail();
      site.setProblem(round, Status.MISSING, arrived + " by the deadline");
    }
  }

  private Site seen(String name, long time) {
    Site site = site(name);
    site.lastSeen = Math.max(site.lastSeen, time);
    return site;
  }

  private static Map<String, Answer> answersOf(Deliveries deliveries) {
    Map<String, Answer> answers = new HashMap<>();
    deliveries
        .missing()
        .clientIds()
        .forEach(id ->
            answers.put(
                id,
                new Answer(
                    deliveries.codes().get(id) == Deliveries.Code.WORKING
                        ? Status.WORKING
                        : Status.SELECTED,
                    "")));
    deliveries
        .delivered()
        .clientIds()
        .forEach(id -> answers.put(id, new Answer(Status.DELIVERED, "")));
    for (String id : deliveries.incomplete().clientIds()) {
      answers.put(
          id, new Answer(Status.UPLOADING, deliveries.details().getOrDefault(id, "some parts")));
    }
    for (String id : deliveries.refused().clientIds()) {
      String detail = deliveries.details().getOrDefault(id, "skipped or rejected");
      answers.put(
          id,
          new Answer(
              deliveries.codes().get(id) == Deliveries.Code.SKIPPED
                  ? Status.SKIPPED
                  : Status.REJECTED,
              detail));
    }
    return answers;
  }

  /**
   * @param filter part of a name or a status, in any case; empty for all sites
   */
  synchronized Listing list(String filter) {
    String wanted = filter.strip().toLowerCase(Locale.ROOT);
    Map<Status, Integer> counts = new EnumMap<>(Status.class);
    List<Row> rows = new ArrayList<>();
    sites.forEach((name, site) -> {
      Answer answer = statusOf(name, site);
      counts.merge(answer.status(), 1, Integer::sum);
      if (name.toLowerCase(Locale.ROOT).contains(wanted)
          || answer.status().label().contains(wanted)) {
        CheckIn own = checkInOf(site);
        long seen = Math.max(site.lastSeen, own == null ? 0 : own.time());
        Long lastSeen = seen == 0 ? null : seen;
        rows.add(
            new Row(
                name,
                answer.status(),
                answer.detail(),
                lastSeen,
                site.rounds,
                site.shares / Math.max(1, completedRounds)));
      }
    });
    // Sites without a problem keep their places while rounds come and go.
    rows.sort(Comparator.comparing(SiteDirectory::rank).thenComparing(Row::name));
    return new Listing(
        counts,
        rows.size(),
        List.copyOf(rows.subList(0, Math.min(rows.size(), MAX_ROWS))),
        complete);
  }

  private static Status rank(Row row) {
    return switch (row.status()) {
      case WORKING, UPLOADING, SELECTED, DELIVERED -> Status.IDLE;
      default -> row.status();
    };
  }

  private Answer statusOf(String name, Site site) {
    if (site.enrolment != null && site.enrolment.revokedAt() != null) {
      return new Answer(Status.REVOKED, "");
    }
    CheckIn own = checkInOf(site);
    CheckIn signed = site.enrolment == null ? null : newestByKey.get(site.enrolment.key());
    if (signed != null && !owns(signed.signer(), signed.name())) {
      return new Answer(
          Status.REJECTED, "its key signed a check-in under the name " + signed.name());
    }
    if (site.enrolment != null && own == null && site.lastSeen == 0) {
      return new Answer(Status.NEVER_JOINED, "");
    }
    if (own != null && refusedCheckIns.containsKey(own.place())) {
      return new Answer(Status.REJECTED, "check-in rejected " + refusedCheckIns.get(own.place()));
    }
    if (site.outlier != null && newestRound - site.outlier.round() < OUTLIER_ROUNDS) {
      return new Answer(
          Status.OUTLIER, "round " + site.outlier.round() + ": " + site.outlier.message());
    }
    Answer open = openPlan != null && openPlan == answeredPlan ? answers.get(name) : null;
    if (open != null && open.status() != Status.SELECTED) {
      return open;
    }
    // Compaction may have replaced an enrolled site's check-in with a forged one.
    if (own == null ? site.enrolment == null : !own.ready()) {
      return new Answer(Status.LEFT, site.problem == null ? "" : site.problem.detail());
    }
    if (site.problem != null) {
      boolean explained = site.missed != null && site.missed.round() == site.problemRound;
      return explained
          ? new Answer(site.problem.status(), site.problem.detail() + " · " + site.missed.message())
          : site.problem;
    }
    return new Answer(open != null || selected.contains(name) ? Status.SELECTED : Status.IDLE, "");
  }
}
