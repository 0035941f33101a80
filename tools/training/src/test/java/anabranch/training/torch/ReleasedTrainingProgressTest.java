// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.train.TrainingProgress;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.Bytes;
import anabranch.protocol.message.TrainingSettings;
import anabranch.training.data.Dataset;
import anabranch.training.data.FashionMnist;
import anabranch.training.data.LocalData;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.nio.FloatBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A training that release 42278f1d left after two of three epochs. */
class ReleasedTrainingProgressTest {

  private static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d");

  @Test
  void trainingContinuesToTheWeightsOfThatRelease() throws Exception {
    byte[] kept = Files.readAllBytes(FIXTURES.resolve("trained-so-far.bin"));
    ModelDefinition model =
        Architecture.RESNET.define(Map.of("norm", "batch", "layers", "1,1", "widths", "2,2"));
    List<float[]> initial = model.initialWeights(1);
    List<Integer> blocks = IntStream.range(0, initial.size()).boxed().toList();
    TrainingTask task =
        new TrainingTask(
                model.manifest(4),
                blocks.stream().collect(Collectors.toMap(block -> block, initial::get)),
                blocks,
                new TrainingSettings(3, 10, 0.05, 0.9, 0, Map.of()),
                1,
                1,
                0,
                0,
                5)
            .withProgress(
                new TrainingProgress() {
                  @Override
                  public Optional<DataInputStream> kept() {
                    return Optional.of(new DataInputStream(new ByteArrayInputStream(kept)));
                  }

                  @Override
                  public void keep(Content content) {}
                });
    Dataset images = FashionMnist.shipped().train().subset(IntStream.range(0, 20).toArray());

    TrainingResult resumed = new TorchTrainer().train(task, LocalData.withoutHeldOut(images));

    assertThat(TrainedSoFar.of(task).orElseThrow().epochs()).isEqualTo(2);
    FloatBuffer released = Bytes.of(Files.readAllBytes(FIXTURES.resolve("trained.f32"))).floats();
    for (int block : blocks) {
      float[] expected = new float[initial.get(block).length];
      released.get(expected);
      // PyTorch's kernels round differently on other processors.
      assertThat(resumed.blocks().get(block)).containsExactly(expected, within(1e-4f));
    }
  }
}
