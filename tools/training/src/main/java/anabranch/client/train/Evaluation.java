// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import java.util.OptionalDouble;

/**
 * The loss, accuracy and AUC of a model on a dataset.
 *
 * @deprecated Use {@link anabranch.training.evaluation.Evaluation}.
 */
@Deprecated
public record Evaluation(double loss, double accuracy, OptionalDouble auc, int samples) {

  public static Evaluation of(anabranch.training.evaluation.Evaluation current) {
    return new Evaluation(current.loss(), current.accuracy(), current.auc(), current.samples());
  }

  public anabranch.training.evaluation.Evaluation current() {
    return new anabranch.training.evaluation.Evaluation(loss, accuracy, auc, samples);
  }

  public double score() {
    return current().score();
  }
}
