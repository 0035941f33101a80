// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import anabranch.udf.round.method.TrainingMethod.Continuity;
import java.util.List;

/**
 * @param bits of a value
 * @param rate ρ by which the grid shrinks in each round
 * @param smoothness L of the loss
 * @param convexity μ of the loss, 0 if it is not known
 */
@Choice(
    name = "magnusson",
    purpose =
        "Quantizes differences on a grid that shrinks at a fixed rate, which preserves the"
            + " linear convergence of gradient descent. If the smoothness and convexity of the loss"
            + " are given, settings without that guarantee are refused.",
    source = "Magnússon et al., arXiv 1902.11163")
public record Magnusson(
    @Parameter(fallback = 4, from = 1, to = 16) int bits,
    @Parameter(fallback = 0.99, above = true, to = 1) double rate,
    @Parameter(fallback = 0) double smoothness,
    @Parameter(fallback = 0) double convexity)
    implements TrainingMethod {

  @Override
  public List<String> requires() {
    return List.of("encoding.value=affine", "encoding.bits=" + bits);
  }

  @Override
  public List<String> suggests() {
    return List.of("training.steps=1");
  }

  @Override
  public Continuity continuity() {
    return Continuity.SUMMED;
  }

  /** σ + ηL(1 + ρ)·e/(ρ − e) ≤ ρ, with σ the contraction of gradient descent and e = √d/2^bits. */
  @Override
  public void requireFits(long parameters, TrainingSettings training) {
    double step = training.learningRate();
    double contraction = Math.max(Math.abs(1 - step * convexity), Math.abs(1 - step * smoothness));
    double error = Math.scalb(Math.sqrt(parameters), -bits);
    boolean guaranteed =
        smoothness >= convexity
            && error < rate
            && contraction + step * smoothness * (1 + rate) * error / (rate - error) <= rate;
    if (convexity > 0 && !guaranteed) {
      throw new IllegalArgumentException(
          ("training.method: gradient descent contracts by %.5f, and %d bits for %d"
                  + " parameters do not guarantee the rate %s: use more bits or a rate closer to"
                  + " 1, or omit convexity")
              .formatted(contraction, bits, parameters, rate));
    }
  }
}
