// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.signature.SecretFile;
import anabranch.server.runs.store.Scores.Summary;
import anabranch.server.runs.store.Scores.Value;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ScoresTest {
  @TempDir Path folder;

  private static String report(String outcome, int version, String metrics) {
    return "{\"outcome\": \"%s\", \"modelVersion\": %d, \"metrics\": {%s}}\n"
        .formatted(outcome, version, metrics);
  }

  private Summary summary(String reports, Map<String, String> settings) throws IOException {
    Scores scores = new Scores(Files.writeString(folder.resolve("reports"), reports), settings);
    scores.refresh();
    return scores.summary();
  }

  @Test
  void scoreBelongsToTheVersionThatTheSitesHaveReceived() throws IOException {
    String reports =
        report("COMPLETED", 1, "\"heldOutAuc\": 0.6, \"loss\": 3, \"error\": 5")
            + report("COMPLETED", 2, "\"heldOutAuc\": 0.9, \"loss\": 1, \"error\": 4")
            + report("COMPLETED", 3, "\"heldOutAuc\": \"NaN\", \"loss\": 2, \"error\": 6")
            + "damaged\n"
            + report("EVALUATED", 3, "\"heldOutAuc\": 0.8");

    assertThat(summary(reports, Map.of()))
        .isEqualTo(new Summary("heldOutAuc", false, new Value(0.9, 1), new Value(0.8, 3)));
    assertThat(summary(reports, Map.of("stop.metric", "loss")))
        .isEqualTo(new Summary("loss", true, new Value(1, 1), new Value(2, 2)));
    assertThat(
            summary(reports, Map.of("stop.metric", "error", "stop.direction", "minimize")).best())
        .isEqualTo(new Value(4, 1));
    assertThat(summary(reports, Map.of("stop.metric", "absent"))).isNull();
  }

  @Test
  void scoreOfAPartialNetworkIsNotTheModels() throws IOException {
    String partial =
        report("COMPLETED", 2, "\"heldOutAuc\": 0.9")
            .replaceFirst("\\{", "{\"plan\": {\"partialNetwork\": true}, ");

    assertThat(summary(report("COMPLETED", 1, "\"heldOutAuc\": 0.6") + partial, Map.of()))
        .isEqualTo(new Summary("heldOutAuc", false, new Value(0.6, 0), new Value(0.6, 0)));
  }

  @Test
  void followsAFileThatGrowsAndIsReplaced() throws IOException {
    Path file = folder.resolve("reports");
    String second = report("COMPLETED", 2, "\"loss\": 1, \"" + "x".repeat(40_000) + "\": 0");
    Files.writeString(file, report("COMPLETED", 1, "\"loss\": 2") + second.substring(0, 50));
    Scores scores = new Scores(file, Map.of());
    scores.refresh();
    assertThat(scores.summary().best().value()).isEqualTo(2);

    Files.writeString(file, second.substring(50) + second, StandardOpenOption.APPEND);
    scores.refresh();
    assertThat(scores.summary().best().value()).isEqualTo(1);

    SecretFile.replace(file, second.replace("\"loss\": 1", "\"loss\": 7").repeat(3));
    scores.refresh();
    assertThat(scores.summary().best().value()).isEqualTo(7);
  }
}
