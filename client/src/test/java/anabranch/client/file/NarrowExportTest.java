// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.testkit.LoggedWarnings;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** The job keeps float32, and an export has the type in which a tensor was published. */
class NarrowExportTest {

  private static float[] exported(FloatType type, float... values) {
    Tensor tensor =
        new Tensor("norm.var", List.of(values.length), Role.BUFFER, 0, type.name(), List.of());
    ModelManifest manifest =
        new ModelManifest(
            "narrow",
            Map.of(),
            2,
            List.of(new Block(0, "all", List.of(tensor))),
            List.of(new Segment(0, 0, Role.BUFFER, 0, values.length)));
    byte[] file = SafetensorsFile.of(manifest, Map.of(0, values), Map.of()).bytes();
    return type.decode(
        Arrays.copyOfRange(file, file.length - type.bytes() * values.length, file.length));
  }

  @ParameterizedTest
  @CsvSource({"F16, 11", "BF16, 8"})
  void valuesAreRoundedToTheirTypeWithoutAWarning(FloatType type, int bits) {
    SplittableRandom random = new SplittableRandom(1);
    float[] values = new float[1000];
    for (int i = 0; i < values.length; i++) {
      values[i] = (float) Math.scalb(random.nextDouble(-1, 1), random.nextInt(-20, 16));
    }
    try (LoggedWarnings log = new LoggedWarnings(DeployedTensor.class)) {
      float[] found = exported(type, values);

      for (int i = 0; i < values.length; i++) {
        float error = Math.max(0x1p-25f, Math.scalb(Math.abs(values[i]), -bits));
        assertThat(found[i]).isCloseTo(values[i], within(error));
      }
      assertThat(log.lines()).isEmpty();
    }
  }

  @ParameterizedTest
  @EnumSource(FloatType.class)
  void infinitiesOfAMaskAreKept(FloatType type) {
    float[] mask = {0, Float.NEGATIVE_INFINITY, 1, Float.POSITIVE_INFINITY};

    assertThat(exported(type, mask)).containsExactly(mask);
  }

  @Test
  void valueBeyondFloat16IsClampedWithAWarning() {
    try (LoggedWarnings log = new LoggedWarnings(DeployedTensor.class)) {
      assertThat(exported(FloatType.F16, 3, 2.5e5f, -1e9f)).containsExactly(3, 65504, -65504);

      assertThat(log.lines()).singleElement().asString().contains("'norm.var'", "65504", "float32");
    }
  }
}
