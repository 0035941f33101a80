// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.train.LocalTrainer;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Programs written for release 7e029bc compile and compute what they did there. */
class ReleasedProgramsTest {

  @Test
  void resultsAreThoseOfTheRelease(@TempDir Path classes) throws Exception {
    List<String> recorded = Files.readAllLines(Programs.FOLDER.resolve("Offline.out"));
    Map<?, ?> results;
    try (URLClassLoader programs = Programs.compile(classes)) {
      Class<?> program = programs.loadClass("anabranch.client.example.Offline");
      results = (Map<?, ?>) program.getMethod("run").invoke(null);
    }

    assertThat(results).hasSameSizeAs(recorded);
    for (String line : recorded) {
      String[] parts = line.split("=");
      // PyTorch rounds differently on different processors.
      assertThat(((Number) results.get(parts[0])).doubleValue())
          .as(parts[0])
          .isCloseTo(Double.parseDouble(parts[1]), within(1e-3));
    }
  }

  @Test
  void configCheckAcceptsTheExampleAndNamesDeprecatedKeys() throws Exception {
    StringWriter out = new StringWriter();
    String file = Programs.FOLDER.resolveSibling("federation.yaml").toString();

    int status =
        CommandApi.programs()
            .get(0)
            .setOut(new PrintWriter(out, true))
            .execute("config", "check", file, "--set", "aggregation.server-learning-rate=0.7");

    assertThat(status).isZero();
    assertThat(out.toString())
        .contains("warning: ", "deprecated", "aggregation.optimizer: sgd(0.7)");
  }

  @Test
  void incompleteTrainerNamesWhatIsMissing() {
    assertThatThrownBy(new LocalTrainer() {}::samples)
        .isInstanceOf(UnsupportedOperationException.class)
        .hasMessageContaining("does not implement samples()");
  }
}
