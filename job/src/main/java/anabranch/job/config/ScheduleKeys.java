// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.udf.stage.StageSchedule;
import java.util.Optional;

/** What a round trains, and with which curriculum weights. */
final class ScheduleKeys {

  static final KeyTable TABLE = new KeyTable();

  private static final long BILLION = 1_000_000_000;

  /** Published schedules, with the keys that each one implies. */
  enum Preset {
    SCALEFL(
        "schedule.blocks=round-robin",
        "curriculum.lambda.from=1",
        "curriculum.lambda.to=0.1",
        "curriculum.gamma.from=0.1",
        "curriculum.gamma.to=1");

    private final String[] keys;

    Preset(String... keys) {
      this.keys = keys;
    }

    String[] keys() {
      return keys.clone();
    }
  }

  static final ConfigKey<Optional<Preset>> SCHEDULE_PRESET =
      TABLE.key(
          "schedule.preset",
          new OrWord<>("none", new Choice<>(Preset.class)),
          "none",
          "Defaults for the block schedule and the curriculum that follow"
              + " [SCALEFL](scalefl.md#the-scalefl-preset).");
  static final ConfigKey<StageSchedule.Order> SCHEDULE_BLOCKS =
      TABLE.key(
          "schedule.blocks",
          new Choice<>(StageSchedule.Order.class),
          "whole",
          "Which [stage](scalefl.md#stages) each round trains.");
  static final ConfigKey<Long> SCHEDULE_ROUNDS_PER_BLOCK =
      TABLE.key(
          "schedule.rounds-per-block",
          new WholeNumber(1, 1_000_000),
          "1",
          "rounds",
          "Completed rounds per stage.");
  static final ConfigKey<StageSchedule.Unfit> SCHEDULE_UNFIT_STAGE =
      TABLE.key(
          "schedule.unfit-stage",
          new Choice<>(StageSchedule.Unfit.class),
          "hold",
          "Whether to wait or skip if fewer than `round.quorum` sites have the memory for"
              + " a stage.");
  static final ConfigKey<Long> SCHEDULE_FREEZE_WINDOW =
      TABLE.key(
          "schedule.freeze.window",
          new WholeNumber(1, 1_000),
          "20",
          "rounds",
          "Window of the [effective movement](scalefl.md#convergence-of-a-stage).");
  static final ConfigKey<Long> SCHEDULE_FREEZE_EVALUATIONS =
      TABLE.key(
          "schedule.freeze.evaluations",
          new WholeNumber(2, 1_000),
          "15",
          "rounds",
          "Number of movement values that the line is fitted to.");
  static final ConfigKey<Double> SCHEDULE_FREEZE_CHANGE =
      TABLE.key(
          "schedule.freeze.change",
          Decimal.aboveTo(0, 1),
          "0.2",
          "A stage has converged if the line changes by less than this and ends at or below"
              + " `schedule.freeze.level`.");
  static final ConfigKey<Double> SCHEDULE_FREEZE_LEVEL =
      TABLE.key(
          "schedule.freeze.level",
          Decimal.aboveTo(0, 1),
          "0.7",
          "Highest movement at which a stage can count as converged.");
  static final ConfigKey<Long> SCHEDULE_FREEZE_ROUNDS =
      TABLE.key(
          "schedule.freeze.rounds",
          new WholeNumber(0, 1_000_000),
          "0",
          "rounds",
          "Maximum rounds per stage; 0 means no limit, so a run may end before its last"
              + " stage.");

  /** How λ and γ move over their ranges. */
  enum CurriculumKind {
    LINE,
    ADAPTIVE
  }

  static final ConfigKey<CurriculumKind> CURRICULUM_KIND =
      TABLE.key(
          "curriculum.kind",
          new Choice<>(CurriculumKind.class),
          "line",
          "How λ and γ move through their ranges. See [curriculum](scalefl.md#curriculum).");
  static final ConfigKey<Double> CURRICULUM_LAMBDA_FROM =
      curriculum("curriculum.lambda.from", "Initial weight λ of nHSIC(X; Z) in the loss.");
  static final ConfigKey<Double> CURRICULUM_LAMBDA_TO =
      curriculum("curriculum.lambda.to", "Its final value.");
  static final ConfigKey<Double> CURRICULUM_GAMMA_FROM =
      curriculum("curriculum.gamma.from", "Initial weight γ of nHSIC(Y; Z) in the loss.");
  static final ConfigKey<Double> CURRICULUM_GAMMA_TO =
      curriculum("curriculum.gamma.to", "Its final value.");
  static final ConfigKey<Double> CURRICULUM_TIME_WEIGHT =
      TABLE.key(
          "curriculum.time-weight",
          Decimal.between(0, 1),
          "0",
          "w in the `line` position (1 − w)·(t − 1)/(T − 1) + w·min(1, r/R), at stage t of"
              + " T after r rounds. With one stage, the first fraction is 1.");
  static final ConfigKey<Long> CURRICULUM_ROUNDS =
      TABLE.key(
          "curriculum.rounds",
          new WholeNumber(0, BILLION),
          "0",
          "rounds",
          "R in that formula. At least 1 if `curriculum.time-weight` is above 0.");
  static final ConfigKey<Double> CURRICULUM_ADAPTIVE_TOLERANCE =
      TABLE.key(
          "curriculum.adaptive.tolerance",
          Decimal.between(0, 1),
          "0.01",
          "A weight advances when nHSIC exceeds its running mean by less than this.");
  static final ConfigKey<Double> CURRICULUM_ADAPTIVE_STEP =
      TABLE.key(
          "curriculum.adaptive.step",
          Decimal.aboveTo(0, 1),
          "0.1",
          "Size of one advance, as a fraction of the range.");
  static final ConfigKey<Double> CURRICULUM_ADAPTIVE_MEMORY =
      TABLE.key(
          "curriculum.adaptive.memory",
          Decimal.fromToBelow(0, 1),
          "0.5",
          "Decay of the running mean.");

  private ScheduleKeys() {}

  private static ConfigKey<Double> curriculum(String path, String reason) {
    return TABLE.key(path, Decimal.atLeast(0), "0", reason);
  }
}
