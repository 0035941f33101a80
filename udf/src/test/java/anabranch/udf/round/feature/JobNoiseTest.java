// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class JobNoiseTest {

  @Test
  void adaptiveClipAndTheNoiseOfItsSumAreThoseOfTheVectors() throws IOException {
    JsonNode vectors =
        new ObjectMapper()
            .readTree(Path.of("../protocol/src/test/resources/privacy-vectors.json").toFile());

    for (JsonNode v : vectors.get("adaptiveClip")) {
      assertThat(JobNoise.adapted(v.get("clip").asDouble(), v.get("shareBelow").asDouble()))
          .isCloseTo(v.get("next").asDouble(), within(1e-9));
    }
    for (JsonNode v : vectors.get("noiseOfSum")) {
      assertThat(JobNoise.ofSum(v.get("z").asDouble(), v.get("sigmaCount").asDouble()))
          .isCloseTo(v.get("zSum").asDouble(), within(1e-9));
    }
  }
}
