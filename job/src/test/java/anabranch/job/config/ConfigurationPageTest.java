// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.config.ConfigKey.Fallback;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Keeps the page and the table of keys together. After a change of the table run this test with
 * {@code -Ddocs.write=true}: it writes the page's table anew.
 */
@Tag("manual")
class ConfigurationPageTest {

  private static final Path PAGE = Path.of("../docs/configuration.md");
  private static final String BEGIN =
      "<!-- keys: begin; written by ConfigurationPageTest, do not edit -->\n";
  private static final String END = "<!-- keys: end -->\n";

  @Test
  void pageListsEveryKeyAsTheTableHasIt() throws IOException {
    String page = Files.readString(PAGE);
    String expected =
        page.substring(0, page.indexOf(BEGIN) + BEGIN.length())
            + tables()
            + page.substring(page.indexOf(END));
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(PAGE, expected);
    }
    assertThat(Files.readString(PAGE))
        .as(
            "run mvn test -pl job -am -Dtest=ConfigurationPageTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(expected);
  }

  private static String tables() {
    Map<String, String> sections =
        ConfigKeys.all().stream()
            .collect(
                Collectors.groupingBy(
                    ConfigurationPageTest::section,
                    LinkedHashMap::new,
                    Collectors.mapping(ConfigurationPageTest::row, Collectors.joining())));
    return sections.entrySet().stream()
        .map(section -> "\n### %s\n\n%s".formatted(section.getKey(), section.getValue()))
        .collect(Collectors.joining("", "", "\n"));
  }

  private static String section(ConfigKey<?> key) {
    int dot = key.path().indexOf('.');
    return dot < 0 ? "General" : "`" + key.path().substring(0, dot) + "`";
  }

  private static String row(ConfigKey<?> key) {
    assertThat(key.reason()).as("description of %s", key.path()).doesNotContain("%s");
    String shown = fallback(key) + key.reason();
    boolean isEvident =
        values(key).equals("true or false")
            || Stream.of(values(key).split(", | or ")).allMatch(v -> shown.contains("`" + v + "`"));
    String values = isEvident ? "" : " Values: " + values(key);
    return "- `%s` (%s): %s%s\n".formatted(key.path(), fallback(key), key.reason(), values);
  }

  /** Shortens the wording of error messages to interval notation. */
  private static String values(ConfigKey<?> key) {
    String presets = new ValueType.Preset().allowed();
    return key.type()
        .allowed()
        .replace(presets, "a [preset](presets.md#presets)")
        .replace("|", " or ")
        .replace("entries of the form name: value", "a map")
        .replace(", or several separated by commas", ", or a list of them")
        .replaceAll("a (duration|size) \\(.*?\\) ", "")
        .replaceAll("a number (?=from|above)", "")
        .replaceAll("(a whole number|an integer) from", "integer from")
        .replaceAll("from (-?[\\w.]+) to below ([\\w.]+)", "[$1,$2)")
        .replaceAll("from (-?[\\w.]+) to ([\\w.]+)", "[$1,$2]")
        .replaceAll("above (\\d+)(?: to|, at most) ([\\w.]+)", "($1,$2]")
        .replaceAll("from (\\d+)", "≥$1")
        .replaceAll("above (\\d+)", ">$1")
        .replaceAll("\\b10{12}\\b", "10¹²")
        .replaceAll("\\b10{9}\\b", "10⁹")
        .replaceAll("\\b10{6}\\b", "10⁶");
  }

  private static String fallback(ConfigKey<?> key) {
    if (key.fallback() instanceof Fallback.SameAs same) {
      return "default `%s`".formatted(same.key().path());
    }
    return key.fallback() instanceof Fallback.Value value
        ? "default `%s`".formatted(value.text())
        : "**required**";
  }
}
