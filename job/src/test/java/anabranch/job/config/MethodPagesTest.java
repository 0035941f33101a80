// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.aggregation.optimizer.ServerOptimizers;
import anabranch.udf.aggregation.rule.AggregationRules;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Choices;
import anabranch.udf.round.clipping.Clippings;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.sampling.ClientSamplings;
import anabranch.udf.round.selection.Selections;
import anabranch.udf.round.staleness.StalenessDiscounts;
import anabranch.udf.round.trigger.RoundTriggers;
import anabranch.udf.round.work.LocalWorks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Keeps the tables of pages as the methods describe themselves. With {@code -Ddocs.write=true} it
 * writes them anew.
 */
@Tag("manual")
class MethodPagesTest {

  private static final Path DOCS = Path.of("../docs");

  @Test
  void aggregationPageListsEveryMethodAsItDescribesItself() throws IOException {
    requireCurrent(
        DOCS.resolve("aggregation.md"),
        Map.of(
            "rules", AggregationRules.ALL,
            "optimizers", ServerOptimizers.ALL,
            "clipping", Clippings.ALL,
            "selection", Selections.ALL));
  }

  @Test
  void triggersPageListsEveryMethodAsItDescribesItself() throws IOException {
    requireCurrent(
        DOCS.resolve("triggers.md"),
        Map.of(
            "triggers", RoundTriggers.ALL,
            "staleness", StalenessDiscounts.ALL,
            "sampling", ClientSamplings.ALL,
            "work", LocalWorks.ALL));
  }

  @Test
  void methodsPageListsEveryMethodAsItDescribesItself() throws IOException {
    requireCurrent(DOCS.resolve("methods.md"), Map.of("methods", TrainingMethods.ALL));
  }

  private static void requireCurrent(Path page, Map<String, Choices<?>> tables) throws IOException {
    String expected = Files.readString(page);
    for (Map.Entry<String, Choices<?>> table : tables.entrySet()) {
      String begin =
          "<!-- %s: begin; written by MethodPagesTest, do not edit -->\n".formatted(table.getKey());
      String end = "<!-- %s: end -->\n".formatted(table.getKey());
      expected =
          expected.substring(0, expected.indexOf(begin) + begin.length())
              + table(table.getValue())
              + expected.substring(expected.indexOf(end));
    }
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(page, expected);
    }
    assertThat(Files.readString(page))
        .as(
            "run mvn test -pl job -am -Dtest=MethodPagesTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(expected);
  }

  private static String table(Choices<?> choices) {
    List<Choice> methods = choices.all();
    return methods.stream()
        .map(method ->
            "| `%s` | %s | %s |\n"
                .formatted(choices.example(method), method.purpose(), method.source()))
        .collect(Collectors.joining("", "| method | what it does | source |\n|---|---|---|\n", ""));
  }
}
