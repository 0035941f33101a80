// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ZeroFallbackTest {
  @ParameterizedTest
  @CsvSource({"JOB, NaN, 0", "JOB, 1e30, 0", "CLIENTS, Infinity, 0", "JOB, 0.5, 0.5"})
  void divergedTrainingBecomesAZeroUpdate(Noise.By by, float trained, float sent)
      throws InterruptedException {
    TrainingSettings settings =
        new TrainingSettings(1, 20, 0.1, 0, 0, Map.of()).withNoise(new Noise(by, 1, 1, 1, 0, 1e-5));
    Plan plan = TestRound.plan(1, List.of(1), settings, EncodingSettings.DENSE_F32);
    TrainingTask task =
        new TrainingTask(
            TestModel.TINY.manifest(),
            Map.of(1, new float[90]),
            List.of(1),
            settings,
            1,
            1,
            0,
            0,
            1);
    float[] values = new float[90];
    values[3] = trained;

    TrainingResult result =
        ZeroFallback.train(plan, task, any -> new TrainingResult(Map.of(1, values), 1, Map.of()));

    assertThat(result.blocks().get(1)[3]).isEqualTo(sent);
  }
}
