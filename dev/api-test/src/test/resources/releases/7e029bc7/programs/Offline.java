// SPDX-License-Identifier: Apache-2.0
package anabranch.client.example;

import anabranch.client.data.*;
import anabranch.client.model.*;
import anabranch.client.train.*;
import anabranch.client.train.torch.*;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import java.util.*;
import java.util.stream.IntStream;

/** Uses the data, training and evaluation API without a federation, and prints the results. */
public final class Offline {

  private static final TrainingSettings SETTINGS =
      new TrainingSettings(2, 16, 0.05, 0.5, 0.01, Map.of());

  private final Map<String, Number> results = new TreeMap<>();

  public static void main(String[] arguments) throws Exception {
    run().forEach((name, value) -> System.out.println(name + "=" + value));
  }

  public static Map<String, Number> run() throws Exception {
    Offline program = new Offline();
    program.hospital();
    program.ownNetwork();
    program.ownTrainer();
    return program.results;
  }

  private void hospital() throws Exception {
    FederatedDataset data = DatasetCatalog.named("hospital").open(Optional.empty());
    for (Partition partition :
        List.of(
            data.defaults().partition(),
            Partition.parse("iid"),
            new ShardPartition(2),
            new DirichletPartition(0.3))) {
      int[] share = partition.divide(data.train(), 5, 7).get(3);
      results.put("partition." + partition, (long) Arrays.hashCode(share));
    }
    results.put("group", (long) data.train().subset(new int[] {9000, 3}).group(0));

    ModelDefinition model = ModelChoice.of(data, null, Map.of("hidden", "8"));
    List<LocalData> clients =
        List.of(
            LocalData.split(data.train().subset(range(0, 300)), 0.25, 3),
            LocalData.withoutHeldOut(data.train().subset(range(9000, 9200))));
    LocalOnlyResult alone =
        new LocalOnlyBaseline(new TorchTrainer(), new TorchEvaluator())
            .run(model.manifest(4), blocks(model), clients, SETTINGS, 3, data.test(), 5);
    Evaluation last = alone.clients().get(0).last();
    results.put("alone.mean", alone.meanScore());
    results.put("alone.best", alone.meanBestScore());
    results.put("alone.loss", last.loss());
    results.put("alone.samples", alone.clients().get(0).samples());
  }

  private void ownNetwork() throws Exception {
    Dataset images = FashionMnist.shipped().test();
    int[] twoClasses = IntStream.range(0, 400).filter(i -> images.label(i) < 2).toArray();
    LocalData data = LocalData.split(images.subset(twoClasses), 2);

    DjlModel own = OwnNetwork.model();
    results.put("own.size", own.definition().size());
    train("own", own.definition(), new TorchTrainer(own), new TorchEvaluator(own), data);
    ModelDefinition mlp = Architecture.MLP.define(Map.of("hidden", "16"));
    train("plain", mlp, TorchTrainer.of(mlp), TorchEvaluator.of(mlp), data);
    train("masked", mlp, TorchTrainer.maskingAbsentLabels(), new TorchEvaluator(), data);
  }

  private void train(
      String name, ModelDefinition model, LocalTrainer trainer, Evaluator evaluator, LocalData data)
      throws Exception {
    ModelManifest manifest = model.manifest(4);
    Map<Integer, float[]> weights = blocks(model);
    List<Integer> deployed = manifest.deployedBlocks();
    weights.keySet().retainAll(deployed);
    TrainingResult result =
        trainer.train(
            new TrainingTask(manifest, weights, deployed, SETTINGS, 1, 1, 0, 0, 9, null), data);
    results.put(name + ".heldOutLoss", result.metrics().get("heldOutLoss"));
    results.put(name + ".loss", evaluator.evaluate(manifest, result.blocks(), data.train()).loss());
  }

  private void ownTrainer() throws Exception {
    Random random = new Random(4);
    float[][] rows = new float[57][3];
    int[] labels = new int[rows.length];
    for (int i = 0; i < rows.length; i++) {
      rows[i] = new float[] {random.nextFloat(), random.nextFloat(), random.nextFloat()};
      labels[i] = rows[i][0] > rows[i][2] ? 1 : 0;
    }
    Dataset samples = new Measurements(rows, labels);
    Evaluator firstWeight =
        (manifest, blocks, weights, data) ->
            new Evaluation(weights.get(0)[0], 0.5, OptionalDouble.empty(), data.size());
    LocalOnlyResult result =
        new LocalOnlyBaseline((task, data) -> new LogisticRegression().train(task, data), firstWeight)
            .run(
                LogisticRegression.manifest(3),
                Map.of(0, new float[4]),
                List.of(LocalData.split(samples, 0.3, 11)),
                SETTINGS,
                2,
                samples,
                1);
    results.put("regression.weight", result.clients().get(0).last().loss());
  }

  private static Map<Integer, float[]> blocks(ModelDefinition model) {
    Map<Integer, float[]> blocks = new HashMap<>();
    model.initialWeights(1).forEach(block -> blocks.put(blocks.size(), block));
    return blocks;
  }

  private static int[] range(int from, int to) {
    return IntStream.range(from, to).toArray();
  }
}
