// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import java.io.Serializable;
import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;

/**
 * How clients are asked to train.
 *
 * @param epochs passes over the client's samples, at least 1
 * @param batchSize samples a step, at least 1
 * @param learningRate step size of the client's optimizer, above 0
 * @param momentum of the client's optimizer, in [0, 1)
 * @param proximal μ of the FedProx term μ/2·‖w − w_global‖², at least 0
 * @param extra what a user's own trainer needs, as text
 * @param steps in place of the epochs; 0 for whole epochs
 * @param maskAbsentLabels whether logits of labels that a client does not have count 0 in its loss,
 *     so that what others know of them is not pushed away (arXiv:2010.01264, section 3)
 * @param noise for differential privacy; null for none
 */
public record TrainingSettings(
    int epochs,
    int batchSize,
    double learningRate,
    double momentum,
    double proximal,
    Map<String, String> extra,
    int steps,
    boolean maskAbsentLabels,
    Noise noise)
    implements Serializable {

  /**
   * Samples of the largest batch for which clients compute nHSIC: its kernels take memory that
   * grows with the square of the batch, some 80 bytes of heap for a pair.
   */
  public static final int MOST_SAMPLES_OF_NHSIC = 1024;

  /** Whole epochs. */
  public TrainingSettings(
      int epochs,
      int batchSize,
      double learningRate,
      double momentum,
      double proximal,
      Map<String, String> extra) {
    this(epochs, batchSize, learningRate, momentum, proximal, extra, 0, false, null);
  }

  public TrainingSettings {
    // Sorted, so that equal settings print alike in every JVM: plan ids are made from the text.
    extra = Collections.unmodifiableMap(new TreeMap<>(extra));
  }

  /** The same with other noise, or none. */
  public TrainingSettings withNoise(Noise other) {
    return new TrainingSettings(
        epochs, batchSize, learningRate, momentum, proximal, extra, steps, maskAbsentLabels, other);
  }

  /** The same with other extras. */
  public TrainingSettings withExtra(Map<String, String> other) {
    return new TrainingSettings(
        epochs, batchSize, learningRate, momentum, proximal, other, steps, maskAbsentLabels, noise);
  }

  /**
   * A share of the epochs, or steps, and one at least.
   *
   * @param share above 0 and at most 1
   */
  public TrainingSettings less(double share) {
    return new TrainingSettings(
        (int) Math.max(1, Math.round(share * epochs)),
        batchSize,
        learningRate,
        momentum,
        proximal,
        extra,
        steps == 0 ? 0 : (int) Math.max(1, Math.round(share * steps)),
        maskAbsentLabels,
        noise);
  }

  /**
   * Steps that a client takes.
   *
   * @param samples that it has, at least 1
   */
  public int stepsOf(long samples) {
    return steps > 0 ? steps : Math.toIntExact(epochs * stepsOfEpoch(samples));
  }

  private long stepsOfEpoch(long samples) {
    return (samples + batchSize - 1) / batchSize;
  }

  /** The same with one more extra. */
  public TrainingSettings withExtra(String key, String value) {
    Map<String, String> more = new TreeMap<>(extra);
    more.put(key, value);
    return withExtra(more);
  }

  /** The same with another weight μ of the proximal term. */
  public TrainingSettings withProximal(double weight) {
    return new TrainingSettings(
        epochs, batchSize, learningRate, momentum, weight, extra, steps, maskAbsentLabels, noise);
  }
}
