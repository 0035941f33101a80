// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.KeptVector.WhenLost;
import anabranch.client.state.MethodState;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.MethodTerms;
import java.util.Map;
import java.util.Set;
import java.util.function.IntToDoubleFunction;
import java.util.stream.IntStream;

/**
 * An innovation δ is sent if ‖δ‖² ≥ Σξ‖Δθ‖² + 3(‖ε‖² + ‖ε̂‖²), with Δθ the last steps of the model,
 * ε the error of its grid and ε̂ that of the last one sent (Sun et al., arXiv 1909.07588).
 */
public final class LazyUploads extends SummedInnovations {

  private static final int HISTORY = 10;

  /** ‖Δθ‖², in a ring. */
  private static final KeptVector STEPS = new KeptVector("lazy-steps", WhenLost.FORGET);

  /** Rounds since something was sent, and ‖ε̂‖². */
  private static final KeptVector SENT = new KeptVector("lazy-sent", WhenLost.FORGET);

  @Override
  public Set<String> names() {
    return Set.of("lag", "laq");
  }

  @Override
  Affine decide(
      float[] innovation,
      int step,
      TrainingTask task,
      MethodState state,
      Map<String, Double> metrics) {
    MethodTerms terms = state.terms();

    float[] sent = state.numbers(SENT, 2);
    float[] read = innovation.clone();
    Affine grid = null;
    if (terms.parameters().containsKey("bits")) {
      int bits = (int) terms.get("bits");
      float radius = greatestMagnitude(innovation);
      grid = new Affine(bits, -radius, 2 * radius / ((1 << bits) - 1));
      grid.decode(Bytes.of(grid.encode(innovation, 0, read.length)), read.length, read);
    }
    double news = square(read.length, i -> read[i]);
    double error = square(read.length, i -> read[i] - innovation[i]);
    double threshold = terms.get("laziness") * meanStep(task, step, state) + 3 * sent[1];
    boolean sends = step == 0 || news >= threshold + 3 * error || sent[0] >= terms.get("patience");
    sent[0] = sends ? 0 : sent[0] + 1;
    sent[1] = sends ? (float) error : sent[1];
    // The error grows with the innovation, so waiting for more of it does not help.
    boolean stalled = 3 * error > news && news > threshold && sent[0] > terms.get("patience") / 2;
    metrics.put(MethodTerms.ALARM + "stalled", stalled ? 1.0 : 0.0);
    return grid;
  }

  private static double meanStep(TrainingTask task, int step, MethodState state) {
    float[] steps = state.numbers(STEPS, HISTORY);
    steps[step % HISTORY] =
        (float)
            task.trainBlocks().stream()
                .map(block -> LastVersion.movement(task, block, state))
                .mapToDouble(moved -> square(moved.length, i -> moved[i]))
                .sum();
    return IntStream.range(0, HISTORY).mapToDouble(i -> steps[i]).sum() / HISTORY;
  }

  private static double square(int length, IntToDoubleFunction vector) {
    return IntStream.range(0, length).mapToDouble(vector).map(value -> value * value).sum();
  }

  @Override
  public boolean isSilent(int block, MethodState state) {
    return state.numbers(SENT, 2)[0] > 0;
  }
}
