// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;

/**
 * What happened in a round, on {@code <f>.rounds} under the key of its number. Null is what is not
 * known, or did not happen.
 *
 * @param federation name
 * @param incarnation as in the announcement
 * @param round number, from 1
 * @param stage of block-wise training, from 1
 * @param outcome how it ended
 * @param modelVersion completed rounds behind the model, after this one
 * @param note for people: a cohort that was clamped, updates that were scaled down, why the
 *     federation pauses
 * @param plan null when none was opened
 * @param cohort whom the round could draw, and drew
 * @param timing when what happened
 * @param traffic bytes that came
 * @param metrics of the contributions, averaged by weight in client-id order
 * @param contributions of a completed round or an evaluation, by client id
 * @param mixing how far they moved the model; null when it did not change
 * @param deltaNorm Euclidean norm of the model's change; null when it did not change
 * @param movement of the stage, where a stage ends when its blocks have settled; else null
 * @param epsilon that the most used client has spent so far, at {@code noise.delta}; null without
 *     noise, and if the claim is withdrawn
 * @param ledger records that came since the report before
 * @param total records that came since the incarnation began
 * @param privacy what the ε rests on; null without noise, and in reports of earlier releases
 * @param deliveries what had arrived from whom at the close; null if the round was abandoned or had
 *     no plan, and in reports of earlier releases
 * @param aggregation the methods in effect; null in reports of earlier releases
 * @param settings protection and training; null without a plan, and in reports of earlier releases
 * @param warnings the parts of the note that programs act on, by code
 */
public record RoundReport(
    String federation,
    int incarnation,
    long round,
    int stage,
    RoundOutcome outcome,
    long modelVersion,
    String note,
    PlanSummary plan,
    Cohort cohort,
    Timing timing,
    Traffic traffic,
    Map<String, Double> metrics,
    List<Contribution> contributions,
    Mixing mixing,
    Double deltaNorm,
    StageMovement movement,
    Double epsilon,
    Ledger ledger,
    Ledger total,
    PrivacyClaim privacy,
    Deliveries deliveries,
    AggregationSummary aggregation,
    @JsonInclude(JsonInclude.Include.NON_NULL) RoundSettings settings,
    Map<String, String> warnings) {

  /** The code of the warning that no site reported {@code stop.metric}. */
  public static final String MISSING_METRIC = "missing-metric";

  /** The code of the warning that the job could not compute some segments. */
  public static final String LOST_SEGMENTS = "lost-segments";

  /** The code of the advice that a setting would shorten the round's transfers. */
  public static final String SLOW_TRANSFERS = "slow-transfers";

  /**
   * What the plan said.
   *
   * @param planId as text in JSON, where numbers have 53 bits
   * @param lambda λ_t, weight of nHSIC(X; Z)
   * @param gamma γ_t, weight of nHSIC(Y; Z)
   * @param trainedBlocks indices
   * @param partialNetwork whether clients ran another network than the deployed model, so that the
   *     round's metrics do not describe the model; false in reports of earlier releases
   */
  public record PlanSummary(
      @JsonFormat(shape = JsonFormat.Shape.STRING) long planId,
      double lambda,
      double gamma,
      List<Integer> trainedBlocks,
      @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean partialNetwork) {

    public PlanSummary {
      trainedBlocks = List.copyOf(trainedBlocks);
    }

    /** Of a round that ran the deployed model. */
    public PlanSummary(long planId, double lambda, double gamma, List<Integer> trainedBlocks) {
      this(planId, lambda, gamma, trainedBlocks, false);
    }

    /** Of a plan, or null of none. */
    public static PlanSummary of(Plan plan) {
      return of(plan, false);
    }

    /** The same for a plan that may run a partial network. */
    @Internal
    public static PlanSummary of(Plan plan, boolean partialNetwork) {
      return plan == null
          ? null
          : new PlanSummary(
              plan.planId(),
              plan.assignment().lambda(),
              plan.assignment().gamma(),
              plan.assignment().trainBlocks(),
              partialNetwork);
    }
  }

  /**
   * Who could take part.
   *
   * @param eligible clients that could have been drawn
   * @param quorum updates that were needed
   * @param clientIds of the clients that were drawn
   * @param answering clients that were still at work when the round closed, for it or an earlier
   *     one, and whose answers may count later
   */
  public record Cohort(int eligible, int quorum, List<String> clientIds, int answering) {

    public Cohort {
      clientIds = List.copyOf(clientIds);
    }
  }

  /**
   * Times on the job's clocks, in milliseconds.
   *
   * @param openedAt when the cohort was drawn, or the wait for clients began
   * @param visibleAt when the plan could be read
   * @param firstUpdateAt when the first record for the plan came
   * @param closedAt when the round was closed
   * @param announcedAt when all of a new version was out and its announcement went
   */
  public record Timing(
      Instant openedAt,
      Instant visibleAt,
      Instant firstUpdateAt,
      Instant closedAt,
      Instant announcedAt) {

    public Timing {
      Objects.requireNonNull(openedAt, "openedAt");
      Objects.requireNonNull(closedAt, "closedAt");
    }

    /** Seconds from drawing the cohort to the announcement of what came out, if it is known. */
    public double seconds() {
      Instant end = announcedAt == null ? closedAt : announcedAt;
      // The clocks of two machines may differ by more than a round takes.
      return Math.max(0, Duration.between(openedAt, end).toMillis()) / 1e3;
    }
  }

  /**
   * Bytes that clients sent.
   *
   * @param recordBytes of all update records consumed since the report before
   * @param payloadBytes index and value bytes of the folded updates
   * @param denseBytes what these would have taken as dense float32
   */
  public record Traffic(long recordBytes, long payloadBytes, long denseBytes) {

    /** How many times fewer bytes the updates took than dense float32; empty without updates. */
    public OptionalDouble compressionRatio() {
      return payloadBytes == 0
          ? OptionalDouble.empty()
          : OptionalDouble.of((double) denseBytes / payloadBytes);
    }
  }

  public RoundReport {
    for (Object part : new Object[] {outcome, cohort, timing, traffic, ledger, total}) {
      Objects.requireNonNull(
          part, "outcome, cohort, timing, traffic, ledger and total are required");
    }
    metrics = Map.copyOf(metrics);
    warnings = warnings == null ? OlderTexts.warnings(note) : Map.copyOf(warnings);
    contributions = List.copyOf(contributions);
  }

  /** A report without a privacy claim. */
  public RoundReport(
      String federation,
      int incarnation,
      long round,
      int stage,
      RoundOutcome outcome,
      long modelVersion,
      String note,
      PlanSummary plan,
      Cohort cohort,
      Timing timing,
      Traffic traffic,
      Map<String, Double> metrics,
      List<Contribution> contributions,
      Mixing mixing,
      Double deltaNorm,
      StageMovement movement,
      Double epsilon,
      Ledger ledger,
      Ledger total) {
    this(
        federation,
        incarnation,
        round,
        stage,
        outcome,
        modelVersion,
        note,
        plan,
        cohort,
        timing,
        traffic,
        metrics,
        contributions,
        mixing,
        deltaNorm,
        movement,
        epsilon,
        ledger,
        total,
        null,
        null,
        null,
        null,
        Map.of());
  }

  /** The ε for display, such as {@code 3.71 (self-declared)}; empty if there is none to show. */
  public String labelledEpsilon() {
    if (privacy != null && privacy.status().equals(PrivacyClaim.WITHDRAWN)) {
      return PrivacyClaim.WITHDRAWN;
    }
    if (epsilon == null) {
      return "";
    }
    // Earlier releases did not say who added the noise.
    String status = privacy == null ? "unverified" : privacy.status();
    return String.format(Locale.ROOT, "%.2f", epsilon)
        + (status.equals(PrivacyClaim.ENFORCED) ? "" : " (" + status + ")");
  }

  /** Whether updates count that answer earlier plans: some did, or may later. */
  public boolean showsStaleness() {
    return cohort.answering() > 0 || contributions.stream().anyMatch(c -> c.staleness() > 0);
  }

  /** Whether it shows that the model is trained block by block. */
  public boolean showsStages() {
    // A whole model is trained as stage 1 without weights, so such a stage does not show it.
    return stage > 1 || plan != null && (plan.lambda() > 0 || plan.gamma() > 0);
  }

  /** The same report, with what is known once the new version is out. */
  public RoundReport announced(Instant at, Double deltaNorm, StageMovement movement, String note) {
    Timing complete =
        new Timing(timing.openedAt, timing.visibleAt, timing.firstUpdateAt, timing.closedAt, at);
    return new RoundReport(
        federation,
        incarnation,
        round,
        stage,
        outcome,
        modelVersion,
        note,
        plan,
        cohort,
        complete,
        traffic,
        metrics,
        contributions,
        mixing,
        deltaNorm,
        movement,
        epsilon,
        ledger,
        total,
        privacy,
        deliveries,
        aggregation,
        settings,
        warnings);
  }

  /** The same report with other deliveries and aggregation. */
  public RoundReport with(Deliveries deliveries, AggregationSummary aggregation) {
    return new RoundReport(
        federation,
        incarnation,
        round,
        stage,
        outcome,
        modelVersion,
        note,
        plan,
        cohort,
        timing,
        traffic,
        metrics,
        contributions,
        mixing,
        deltaNorm,
        movement,
        epsilon,
        ledger,
        total,
        privacy,
        deliveries,
        aggregation,
        settings,
        warnings);
  }

  /** The same report with a warning that its note already has. An empty text adds none. */
  @Internal
  public RoundReport withWarning(String code, String text) {
    if (text.isEmpty()) {
      return this;
    }
    Map<String, String> all = new HashMap<>(warnings);
    all.put(code, text);
    return new RoundReport(
        federation,
        incarnation,
        round,
        stage,
        outcome,
        modelVersion,
        note,
        plan,
        cohort,
        timing,
        traffic,
        metrics,
        contributions,
        mixing,
        deltaNorm,
        movement,
        epsilon,
        ledger,
        total,
        privacy,
        deliveries,
        aggregation,
        settings,
        all);
  }

  /** What an operator does about this round; empty if it did not fail. */
  public String advice() {
    boolean tooFew = outcome == RoundOutcome.QUORUM_MISSED || outcome == RoundOutcome.ALL_REJECTED;
    if (!tooFew || deliveries == null) {
      return outcome.advice();
    }
    int left = deliveries.left().size();
    boolean othersWereLate =
        !closedEarly() && deliveries.missing().count() + deliveries.incomplete().count() > left;
    if (left > 0) {
      return "A selected site left, for example after an exception or because its model differs"
          + " from the federation's. The site's own output has the cause."
          + (othersWereLate ? " If the other sites are slow, raise round.deadline." : "");
    }
    return othersWereLate || deliveries.revoked().isEmpty()
        ? outcome.advice()
        : "A selected site was revoked. If too few remain, invite another, or lower round.quorum"
            + " and cohort.min-available.";
  }

  private boolean closedEarly() {
    return deliveries.deadline() == null || timing.closedAt().isBefore(deliveries.deadline());
  }

  /** Why the round failed, in one line; empty if it did not. */
  public String failure() {
    if (outcome.advice().isEmpty()) {
      return "";
    }
    List<String> parts = new ArrayList<>();
    if (deliveries != null) {
      parts.add(
          "closed %s the deadline with a quorum of %d: %s"
              .formatted(
                  closedEarly() ? "before" : "at",
                  cohort.quorum(),
                  deliveries.describe(closedEarly() ? "had not answered yet" : "missing")));
    }
    if (note != null && !note.isEmpty()) {
      parts.add(note);
    }
    return parts.isEmpty() ? outcome.advice() : String.join("; ", parts);
  }
}
