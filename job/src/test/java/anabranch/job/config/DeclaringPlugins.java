// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.rule.GatheringRule;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.ChoiceProvider;
import anabranch.udf.choice.Parameter;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.sampling.Uniform;
import anabranch.udf.round.weighting.UpdateWeighting;
import java.util.List;
import java.util.Set;

/** Plug-ins that declare nothing, the truth, or too much. */
public final class DeclaringPlugins implements ChoiceProvider {

  @Override
  public List<Class<? extends Record>> choices() {
    return List.of(
        HalfMean.class,
        UndeclaredMean.class,
        FalseClaim.class,
        UndeclaredStep.class,
        LimitTwo.class,
        ByWeight.class,
        RootWeights.class,
        Stateless.class,
        Faulty.class,
        Doubled.class);
  }

  /** Half of the weighted mean. */
  public interface Halving extends SummingRule {
    @Override
    default int sums() {
      return 1;
    }

    @Override
    default void add(long[][] sums, DecodedSegment values, long weight, double scaledWeight) {
      new WeightedMean().add(sums, values, weight, scaledWeight);
    }

    @Override
    default void mean(long[][] sums, int from, int count, long total, double unit, double[] mean) {
      new WeightedMean().mean(sums, from, count, total, unit / 2, mean);
    }
  }

  /** Declares that it is linear. */
  @Choice(name = "half-mean", purpose = "A test.")
  public record HalfMean() implements Halving {
    @Override
    public Set<Capability> supports() {
      return Set.of(Capability.LINEAR_SUM);
    }
  }

  /** Declares nothing. */
  @Choice(name = "undeclared-mean", purpose = "A test.")
  public record UndeclaredMean() implements Halving {}

  /** Claims what the aggregator cannot do for it. */
  @Choice(name = "false-claim", purpose = "A test.")
  public record FalseClaim() implements GatheringRule {
    @Override
    public double combine(float[] values) {
      return values[0];
    }

    @Override
    public Set<Capability> needs() {
      return Set.of(Capability.SYNCHRONOUS);
    }

    @Override
    public Set<Capability> supports() {
      return Set.of(Capability.values());
    }
  }

  /** Declares nothing. */
  @Choice(name = "undeclared-step", purpose = "A test.")
  public record UndeclaredStep() implements ServerOptimizer {
    @Override
    public void step(double[] change, int count, float[][] own, int from, long step) {}
  }

  /** Declares a limit that clients can apply. */
  @Choice(name = "limit-two", purpose = "A test.")
  public record LimitTwo() implements Clipping {
    @Override
    public double limit(long weight, double usualPull) {
      return 2;
    }

    @Override
    public Set<Capability> supports() {
      return Set.of(Capability.FIXED_NORM_LIMIT);
    }
  }

  /** Has a fixed limit that differs between clients. */
  @Choice(name = "by-weight", purpose = "A test.")
  public record ByWeight() implements Clipping {
    @Override
    public double limit(long weight, double usualPull) {
      return 1.0 / weight;
    }
  }

  /** Has weights that clients do not know. */
  @Choice(name = "root-weights", purpose = "A test.")
  public record RootWeights() implements ClientSampling {
    @Override
    public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
      return new Uniform().draw(eligible, count, seed);
    }

    @Override
    public long weight(long samples) {
      return (long) Math.sqrt(samples);
    }
  }

  /** Keeps nothing between rounds. */
  @Choice(name = "stateless", purpose = "A test.")
  public record Stateless() implements TrainingMethod {
    @Override
    public Set<Capability> supports() {
      return Set.of(Capability.INDEPENDENT_UPDATES);
    }
  }

  /** Has an error in its declaration. */
  @Choice(name = "faulty", purpose = "A test.")
  public record Faulty(@Parameter(fallback = 3) int fault) implements TrainingMethod {
    @Override
    public List<String> requires() {
      return List.of(
          List.of("round.nothing=1", "round.quorum", "round.quorum=many", "seed=1").get(fault));
    }

    @Override
    public Set<Capability> needs() {
      if (fault == 3) {
        throw new IllegalStateException("no plan");
      }
      return Set.of();
    }
  }

  /** Declares nothing. */
  @Choice(name = "doubled", purpose = "A test.")
  public record Doubled() implements UpdateWeighting {
    @Override
    public double[] factors(List<Update> updates) {
      return updates.stream().mapToDouble(update -> 2).toArray();
    }
  }
}
