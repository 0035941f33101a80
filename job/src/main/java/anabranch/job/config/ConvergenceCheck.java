// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.PlanExtras;
import anabranch.udf.aggregation.optimizer.Adam;
import anabranch.udf.aggregation.optimizer.ControlVariate;
import anabranch.udf.aggregation.optimizer.Momentum;
import anabranch.udf.aggregation.optimizer.Nesterov;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.optimizer.Yogi;
import anabranch.udf.message.PluginOrigin;
import anabranch.udf.round.method.Custom;
import anabranch.udf.round.method.FedAvg;
import anabranch.udf.round.method.FedComGate;
import anabranch.udf.round.method.Lag;
import anabranch.udf.round.method.Laq;
import anabranch.udf.round.method.Scaffold;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.sampling.OrnsteinUhlenbeck;
import anabranch.udf.version.DownlinkPolicy;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * Finds valid settings that make training diverge when they are combined. None of them is an error
 * of the loader, because a stored federation has to start with the configuration that it has.
 */
public final class ConvergenceCheck {

  /**
   * @param fatal whether the combination cannot work, as opposed to working on some problems
   */
  private record Finding(ConfigError error, boolean fatal) {}

  /** A tenth converges on the convex test problems without lookahead, and a 25th does not. */
  private static final double SMALLEST_STABLE_SHARE = 0.1;

  /** With a momentum of 0.9, this converges on the convex test problem, and 0.5 does not. */
  private static final double LARGEST_ERROR_WITH_MOMENTUM = 0.25;

  private final FederationConfig config;
  private final TrainingMethod method;
  private final ServerOptimizer optimizer;
  private final EncodingSettings encoding;
  private final List<Finding> findings = new ArrayList<>();

  private ConvergenceCheck(FederationConfig config) {
    this.config = config;
    method = TrainingMethods.of(config.training());
    optimizer = config.aggregation().optimizer();
    encoding = config.encoding();
    strayControlVariates();
    voteWithoutRate();
    driftCorrection();
    errorFeedbackWithoutZeroFill();
    smallShare();
    subsampling();
    reusedUpdates();
    momentum();
  }

  /** One message for each combination that can diverge or always does, with its remedy. */
  public static List<String> warnings(FederationConfig config) {
    return new ConvergenceCheck(config).findings.stream().map(f -> f.error().toString()).toList();
  }

  /**
   * Call this before a federation is created, but not before a stored one resumes.
   *
   * @param source names the configuration in the message
   * @throws ConfigException if it has a combination that cannot work
   */
  public static void requireTrainable(FederationConfig config, String source)
      throws ConfigException {
    List<ConfigError> errors =
        new ConvergenceCheck(config)
            .findings.stream().filter(Finding::fatal).map(Finding::error).toList();
    if (!errors.isEmpty()) {
      throw new ConfigException(source, errors);
    }
  }

  /** A user's own method may keep the clients' variates, so it gets the benefit of the doubt. */
  private void strayControlVariates() {
    if (optimizer instanceof ControlVariate variate
        && !(method instanceof Scaffold || method instanceof Custom)
        && PluginOrigin.of(method.getClass()).isEmpty()) {
      add(
          "aggregation.optimizer",
          variate.share() == 1 && variate.memory() >= 0.99,
          "control-variate without the clients' side of SCAFFOLD acts as a momentum of %s and can"
              + " diverge. Set training.method to scaffold, or use the optimizer momentum",
          variate.memory());
    }
  }

  private void voteWithoutRate() {
    double rate =
        optimizer instanceof Sgd sgd
            ? sgd.learningRate()
            : optimizer instanceof Momentum momentum
                ? momentum.learningRate()
                : optimizer instanceof Nesterov nesterov ? nesterov.learningRate() : 0;
    if (config.aggregation().rule().givesDirection() && rate >= 1) {
      add(
          "aggregation.rule",
          PluginOrigin.of(config.aggregation().rule().getClass()).isEmpty(),
          "a vote gives only a direction, so every weight moves by %s in every round and cannot"
              + " converge. Set the step with aggregation.optimizer, such as sgd(0.001)",
          rate);
    }
  }

  /** These methods feed what the server received back into the next round's gradients. */
  private void driftCorrection() {
    if (!(method instanceof Scaffold || method instanceof FedComGate)) {
      return;
    }
    String name = method instanceof Scaffold ? "scaffold" : "fedcomgate";
    if (encoding.errorFeedback()) {
      add(
          "encoding.error-feedback",
          false,
          "%s already corrects what an update leaves out, and correcting it twice can diverge."
              + " Set it to false",
          name);
    }
    boolean lowRank = method instanceof Scaffold && isLowRank();
    if (lowRank || subsamplingVariance() > 1) {
      add(
          "encoding.preset",
          false,
          "%s can diverge with %s, which distorts the clients' corrections. Use"
              + " 'probabilistic(8, plain)' or 'top-k(0.1, f16)'",
          name,
          lowRank ? "a low-rank encoding" : "a scaled random subset");
    }
  }

  private void errorFeedbackWithoutZeroFill() {
    if (delaysUpdates() && config.aggregation().rule().leavesOutUnlisted()) {
      add(
          "aggregation.rule",
          false,
          "dividing by the clients that sent an element counts their accumulated error feedback"
              + " too often, so training can diverge. Use weighted-mean, or set"
              + " encoding.error-feedback to false");
    }
  }

  /** A client asks for the same step in every round that an element waits, so it overshoots. */
  private void smallShare() {
    double share = encoding.sparsification().fraction();
    if (encoding.errorFeedback()
        && share < SMALLEST_STABLE_SHARE
        && !PresetWarnings.isMaskedTopK(config)
        && !PlanExtras.hasLookahead(config.training())) {
      add(
          "encoding.preset",
          false,
          "error feedback delays an element by about %.0f rounds, so training can diverge. %s a share of at least %s",
          1 / share,
          method instanceof FedAvg ? "Set encoding.lookahead to true, or send" : "Send",
          SMALLEST_STABLE_SHARE);
    }
  }

  /**
   * A round that removes the share a of the error is stable only while a·(1 + variance) is below 2.
   * That holds for every a if the variance that remains in the mean is at most 1.
   */
  private void subsampling() {
    boolean shared = config.privacy().protection().needsCommonPositions(config.training().noise());
    int draws = shared ? 1 : config.policy().updatesOfVersion();
    if (subsamplingVariance() > draws) {
      add(
          "encoding.preset",
          false,
          "subsampling multiplies the chosen elements by %.3g, and %s, so training can diverge."
              + " Send a fraction of at least %.2f, or lower training.learning-rate",
          1 / encoding.sparsification().fraction(),
          shared
              ? "all clients choose the same ones"
              : "%d updates per version do not average that out".formatted(draws),
          Math.ceil(100.0 / (draws + 1)) / 100);
    }
  }

  /** A client that sees little of a step has little news, so its old update is applied again. */
  private void reusedUpdates() {
    if ((method instanceof Lag || method instanceof Laq) && hasSparseDownlink()) {
      add(
          "downlink.preset",
          false,
          "a sparse downlink delays most of a step, so %s keeps reusing outdated updates and can"
              + " diverge. Use dense-f16",
          method instanceof Lag ? "lag" : "laq");
    }
  }

  /** Momentum keeps moving until an update corrects it, so it amplifies delay and noise. */
  private void momentum() {
    if (serverMomentum() < 0.5) {
      return;
    }
    // Adam and Yogi divide by the size of the noise, so only delay affects them.
    boolean amplifiesNoise = optimizer instanceof Momentum || optimizer instanceof Nesterov;
    String cause = "";
    if (config.round().trigger().mostStaleness() > 0) {
      cause = "the stale updates of round.trigger";
    } else if (delaysUpdates()) {
      cause = "error feedback, which delays most of an update";
    } else if (SharedLowRank.of(encoding).filter(SharedLowRank::projects).isPresent()) {
      cause = "shared-low-rank, which delays most of an update";
    } else if (hasSparseDownlink()) {
      cause = "a sparse downlink, which delays most of a step";
    } else if (method.continuity() == TrainingMethod.Continuity.SUMMED) {
      cause = "the reused updates of training.method";
    } else if (amplifiesNoise && (subsamplingVariance() > 0 || isLowRank())) {
      cause = "an encoding that sends a random part of each update";
    } else if (amplifiesNoise && config.cohort().sampling() instanceof OrnsteinUhlenbeck) {
      cause = "the estimated updates of cohort.sampling";
    }
    if (!cause.isEmpty()) {
      add(
          "aggregation.optimizer",
          false,
          "a momentum of %s can diverge with %s. Use sgd, or lower the optimizer's learning rate",
          serverMomentum(),
          cause);
    } else if (encoding.errorFeedback()
        && BoundedError.of(encoding).map(BoundedError::error).orElse(0.0)
            > LARGEST_ERROR_WITH_MOMENTUM) {
      add(
          "aggregation.optimizer",
          false,
          "a momentum of %s can diverge with %s, which delays part of each update. Use sgd, or set"
              + " encoding.preset to bounded-error(%s)",
          serverMomentum(),
          encoding.preset(),
          LARGEST_ERROR_WITH_MOMENTUM);
    }
  }

  private double serverMomentum() {
    if (optimizer instanceof Momentum momentum) {
      return momentum.momentum();
    }
    if (optimizer instanceof Nesterov nesterov) {
      return nesterov.momentum();
    }
    if (optimizer instanceof Adam adam) {
      return adam.beta1();
    }
    return optimizer instanceof Yogi yogi ? yogi.beta1() : 0;
  }

  private boolean delaysUpdates() {
    return encoding.errorFeedback() && encoding.sparsification().fraction() < 1;
  }

  private boolean hasSparseDownlink() {
    DownlinkPolicy downlink = config.policy().downlink();
    return downlink != null && downlink.encoding().sparsification().fraction() < 1;
  }

  private boolean isLowRank() {
    return encoding.transformation().transform() == Transformation.Transform.LOW_RANK;
  }

  /** Relative to the squared norm of the update. */
  private double subsamplingVariance() {
    Sparsification subset = encoding.sparsification();
    return subset.unbiased() ? 1 / subset.fraction() - 1 : 0;
  }

  private void add(String key, boolean fatal, String format, Object... arguments) {
    findings.add(
        new Finding(
            new ConfigError(key, "", String.format(Locale.ROOT, format, arguments)), fatal));
  }
}
