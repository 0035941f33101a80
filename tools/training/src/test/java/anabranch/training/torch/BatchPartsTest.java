// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.TrainingSettings;
import anabranch.training.data.FashionMnist;
import anabranch.training.data.LocalData;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.memory.MemoryNeed;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Batches that take more memory than a client gives. */
class BatchPartsTest {

  private static final int BATCH = 32;
  private static final TrainingSettings ONE_STEP =
      new TrainingSettings(1, BATCH, 0.1, 0.9, 0, Map.of());

  private final TorchTrainer trainer = new TorchTrainer();
  private final LocalData samples =
      LocalData.withoutHeldOut(
          FashionMnist.shipped().train().subset(IntStream.range(0, BATCH).toArray()));

  @ParameterizedTest
  @ValueSource(ints = {1, 7, 31})
  void partsLeadToTheStepOfTheWholeBatch(int atOnce) throws InterruptedException {
    ModelDefinition model = Architecture.RESNET.define(Map.of());
    TrainingTask task = task(model);
    long memory =
        new MemoryNeed(atOnce, true, false)
            .expected(MemoryEstimate.of(model, MemoryEstimate.whole(model), false));

    Map<Integer, float[]> whole = trainer.train(task, samples).blocks();
    Map<Integer, float[]> parts = trainer.train(task.withMemory(memory), samples).blocks();

    assertThat(parts.get(0))
        .as("the parts were summed in another order")
        .isNotEqualTo(whole.get(0));
    double greatest = 0;
    for (int block : parts.keySet()) {
      for (int i = 0; i < parts.get(block).length; i++) {
        greatest = Math.max(greatest, Math.abs(parts.get(block)[i] - whole.get(block)[i]));
      }
    }
    assertThat(greatest).isLessThan(1e-6);
  }

  @Test
  void batchThatIsNormalisedAsAWholeIsNotDivided() throws InterruptedException {
    TrainingTask task = task(Architecture.RESNET.define(Map.of("norm", "batch")));

    Map<Integer, float[]> whole = trainer.train(task, samples).blocks();

    trainer
        .train(task.withMemory(1), samples)
        .blocks()
        .forEach((block, vector) -> assertThat(vector).isEqualTo(whole.get(block)));
  }

  private static TrainingTask task(ModelDefinition model) {
    List<float[]> initial = model.initialWeights(1);
    Map<Integer, float[]> weights = new HashMap<>();
    IntStream.range(0, initial.size()).forEach(block -> weights.put(block, initial.get(block)));
    List<Integer> all = weights.keySet().stream().sorted().toList();
    return new TrainingTask(model.manifest(4), weights, all, ONE_STEP, 1, 1, 0, 0, 1);
  }
}
