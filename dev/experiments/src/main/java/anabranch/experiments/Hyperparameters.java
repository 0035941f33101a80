// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.ArrayList;
import java.util.List;

/**
 * What is tuned of a method.
 *
 * @param learningRate of the clients
 * @param strength of the method's own knob, 1 for its usual value
 */
public record Hyperparameters(double learningRate, double strength) {

  /**
   * What is tried of every method, so that none has more attempts than another: all learning rates
   * at the usual strength, then the other strengths at the best of them.
   *
   * @param learningRates rising
   * @param strengths rising
   * @param usual what a method has before it is tuned
   */
  public record Grid(List<Double> learningRates, List<Double> strengths, Hyperparameters usual) {

    /** For methods that all have the same settings. */
    public static Grid untuned(double learningRate) {
      return new Grid(List.of(), List.of(), new Hyperparameters(learningRate, 1));
    }

    List<Hyperparameters> withStrength(double strength) {
      return learningRates.stream().map(rate -> new Hyperparameters(rate, strength)).toList();
    }

    List<Hyperparameters> withLearningRate(double learningRate) {
      return strengths.stream()
          .map(strength -> new Hyperparameters(learningRate, strength))
          .toList();
    }

    List<Hyperparameters> all() {
      List<Hyperparameters> all = new ArrayList<>();
      learningRates.forEach(rate -> all.addAll(withLearningRate(rate)));
      return all;
    }
  }
}
