// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.status;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RoundTextsTest {

  @ParameterizedTest
  @ValueSource(ints = {0, '\n', '\r', '\b', 0x0b, 0x0c, 0x1b, 0x85, 0x2028, 0x2029, 0x202e})
  void escapesWhatCouldForgeALogLine(int character) {
    assertThat(RoundTexts.oneLine("Zürich" + Character.toString(character) + "INFO"))
        .matches("Zürich<U\\+[0-9A-F]{4}>INFO");
  }

  @Test
  void marksALineThatWasCut() {
    assertThat(RoundTexts.oneLine("x".repeat(100_000))).hasSize(2_003).endsWith("x...");
  }

  @Test
  void scoreIncludesEveryHeldOutMetricButTheRowCount() {
    Map<String, Double> metrics =
        Map.of("loss", 2.0, "heldOutScore", 0.5, "heldOutDice\n", 0.25, "heldOutSamples", 9.0);

    assertThat(new RoundTexts(List.of(), 1, null).scores(metrics))
        .isEqualTo("heldOutScore 0.5, training loss 2, heldOutDice<U+000A> 0.25");
  }

  @Test
  void scoreBeginsWithTheStopMetricAndOmitsOtherNamesThatClientsChose() {
    Map<String, Double> metrics = Map.of("loss", 1200.0, "f1", 0.123456, "evil\n", 1.0);

    assertThat(new RoundTexts(List.of(), 1, "f1").scores(metrics))
        .isEqualTo("f1 0.1235, training loss 1200");
  }
}
