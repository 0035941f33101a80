// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Parameter;
import anabranch.udf.round.method.TrainingMethod.Continuity;
import java.util.List;

/**
 * As {@link Lag}.
 *
 * @param bits of a value
 */
@Choice(
    name = "laq",
    purpose =
        "Like `lag`, with the difference quantized to a few bits. With too few bits sites"
            + " stop sending, and reports show `stalled`.",
    source = "Sun et al., arXiv 1909.07588")
public record Laq(
    @Parameter(fallback = 4, from = 1, to = 16) int bits,
    @Parameter(fallback = 0.8, to = 100) double laziness,
    @Parameter(fallback = 100, from = 1) int patience)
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
}
