// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import anabranch.client.data.DataAdapters;
import anabranch.client.data.Dataset;
import anabranch.client.data.LocalData;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import java.util.List;
import java.util.Map;

/**
 * Trains every client alone, for comparison with a federation.
 *
 * @deprecated Use {@link anabranch.training.evaluation.LocalOnlyBaseline}.
 */
@Deprecated
public record LocalOnlyBaseline(LocalTrainer trainer, Evaluator evaluator) {

  /** Lets the trainer be a lambda. */
  public LocalOnlyBaseline(SharedTrainer trainer, Evaluator evaluator) {
    this((LocalTrainer) trainer, evaluator);
  }

  public LocalOnlyResult run(
      ModelManifest manifest,
      Map<Integer, float[]> initial,
      List<LocalData> clients,
      TrainingSettings settings,
      int rounds,
      Dataset test,
      long seed)
      throws InterruptedException {
    anabranch.training.evaluation.LocalOnlyBaseline baseline =
        new anabranch.training.evaluation.LocalOnlyBaseline(
            (model, deployed, weights, data) -> evaluator.evaluate(model, weights, test).current());
    List<LocalTrainer> trainers = clients.stream().map(trainer::on).toList();
    return new LocalOnlyResult(
        baseline
            .run(manifest, initial, trainers, settings, rounds, DataAdapters.current(test), seed)
            .clients()
            .stream()
            .map(
                client ->
                    new LocalOnlyResult.Client(
                        client.samples(),
                        client.evaluations().stream().map(Evaluation::of).toList()))
            .toList());
  }
}
