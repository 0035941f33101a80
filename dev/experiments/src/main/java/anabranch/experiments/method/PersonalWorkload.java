// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import anabranch.client.train.TrainingResult;
import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.Run;
import anabranch.experiments.Workload;
import anabranch.experiments.federation.CompletedRound;
import anabranch.protocol.model.ModelManifest;
import anabranch.training.data.Dataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchEvaluator;
import anabranch.training.torch.TorchTrainer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;

/**
 * Clients whose models are each tested on what their owner meets. A client's model is the last that
 * it has trained.
 */
final class PersonalWorkload implements Workload {

  /**
   * A run's figures, means over clients in percent: of their own models, and of the federation's on
   * the same tests.
   */
  static final String PERSONAL = "personal";

  static final String COMMON = "common";

  /** The method whose clients never look at the federation's model again. */
  static final String ALONE = "alone";

  private final ConfiguredSettings settings;
  private final ModelDefinition model;
  private final Dataset test;
  private final List<LocalData> shares;
  private final Map<Integer, Map<Integer, float[]>> own = new ConcurrentHashMap<>();
  private final Map<String, Double> figures = new HashMap<>();
  private final TorchEvaluator evaluator = new TorchEvaluator();

  PersonalWorkload(ConfiguredSettings settings, List<LocalData> shares, Dataset test) {
    this.settings = settings;
    this.shares = shares;
    this.test = test;
    int inputs = test.shape().stream().reduce(1, Math::multiplyExact);
    this.model =
        Architecture.MLP.define(
            Map.of(
                "inputs",
                "" + inputs,
                "classes",
                "" + test.classes(),
                "hidden",
                test.groups() > 1 ? "64,32" : "64"));
  }

  @Override
  public ModelDefinition model() {
    return model;
  }

  @Override
  public Dataset measured() {
    return test;
  }

  @Override
  public List<String> configuration() {
    return settings.configuration();
  }

  @Override
  public List<FleetClient> clients() {
    TorchTrainer torch = new TorchTrainer();
    return IntStream.range(0, shares.size())
        .mapToObj(
            client ->
                ChangedTrainer.client(
                    shares.get(client),
                    task -> {
                      TrainingResult trained =
                          torch.train(
                              settings.method().equals(ALONE)
                                  ? task.withWeights(own.getOrDefault(client, task.weights()))
                                  : task,
                              shares.get(client));
                      own.put(client, trained.blocks());
                      return trained;
                    }))
        .toList();
  }

  @Override
  public double accuracy(ModelManifest manifest, Map<Integer, float[]> weights) {
    return evaluator.evaluate(manifest, weights, test).score();
  }

  @Override
  public Map<String, Double> observe(CompletedRound round, boolean measured) {
    for (int client = 0; round.version() == settings.rounds() && client < shares.size(); client++) {
      Dataset met = metBy(shares.get(client).train());
      Map.of(PERSONAL, own.get(client), COMMON, round.weights())
          .forEach(
              (figure, weights) ->
                  figures.merge(
                      figure,
                      100
                          * evaluator.evaluate(round.manifest(), weights, met).score()
                          / shares.size(),
                      Double::sum));
    }
    return Map.of();
  }

  /** The test samples of a client's site, or as many as there are in the mix of its labels. */
  private Dataset metBy(Dataset trained) {
    if (test.groups() > 1) {
      return test.subset(
          IntStream.range(0, test.size()).filter(i -> test.group(i) == trained.group(0)).toArray());
    }
    double times =
        IntStream.range(0, test.classes())
            .mapToDouble(
                label -> (double) having(test, label).count() / having(trained, label).count())
            .min()
            .orElseThrow();
    return test.subset(
        IntStream.range(0, test.classes())
            .flatMap(
                label ->
                    having(test, label).limit(Math.round(times * having(trained, label).count())))
            .toArray());
  }

  private static IntStream having(Dataset data, int label) {
    return IntStream.range(0, data.size()).filter(i -> data.label(i) == label);
  }

  @Override
  public Map<String, Double> figures(List<Run.Point> points) {
    return figures;
  }
}
