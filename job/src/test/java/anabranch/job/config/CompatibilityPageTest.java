// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.encoding.EncodingPresets;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Declaration;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.weighting.UpdateWeighting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Generates the tables of {@code docs/compatibility.md} with {@code -Ddocs.write=true}. */
@Tag("manual")
class CompatibilityPageTest {

  private static final Path PAGE = Path.of("../docs/compatibility.md");

  /** Settings that are neither choices nor presets. */
  private static final List<String> FEATURES =
      List.of(
          "encoding.error-feedback=true",
          "encoding.lookahead=true",
          "encoding.reference=weights",
          "downlink.preset=stc(0.05)",
          "schedule.blocks=round-robin",
          "schedule.blocks=sequential",
          "schedule.blocks=freeze",
          "curriculum.lambda.from=0.1",
          "training.mask-absent-labels=true",
          "evaluation.every=5",
          "average.decay=0.9",
          "report.similarity=true",
          "report.similarity=false",
          "protection.kind=sealed",
          "protection.kind=masked",
          "protection.kind=encrypted",
          "protection.slices=4",
          "noise.by=job",
          "noise.by=clients",
          "noise.by=training");

  private static final List<String> COLUMNS =
      List.of(
          "protection.kind=masked",
          "protection.kind=encrypted",
          "noise.by=job",
          "noise.by=clients",
          "noise.by=training",
          "round.trigger=fedbuff",
          "schedule.blocks=sequential",
          "aggregation.rule=median",
          "aggregation.selection=krum");

  @Test
  void pageMatchesTheDeclarations() throws IOException {
    String expected = Files.readString(PAGE);
    expected = replace(expected, "matrix", matrix());
    expected = replace(expected, "capabilities", capabilities());
    expected = replace(expected, "required", required());
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(PAGE, expected);
    }
    assertThat(Files.readString(PAGE))
        .as(
            "run mvn test -pl job -am -Dtest=CompatibilityPageTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(expected);
  }

  private static String replace(String page, String name, String table) {
    String begin =
        "<!-- %s: begin; written by CompatibilityPageTest, do not edit -->\n".formatted(name);
    return page.substring(0, page.indexOf(begin) + begin.length())
        + table
        + page.substring(page.indexOf("<!-- %s: end -->".formatted(name)));
  }

  private static List<String> settings() {
    List<String> settings = new ArrayList<>();
    for (ConfigKey<?> key : ConfigKeys.all()) {
      if (key.type() instanceof ValueType.Method<?> method) {
        method.choices().all().forEach(choice -> settings.add(key.path() + "=" + choice.name()));
      }
    }
    EncodingPresets.all().forEach(preset -> settings.add("encoding.preset=" + preset.example()));
    settings.addAll(FEATURES);
    return settings;
  }

  /** Values of a key that have the same conflicts share a row. */
  private static String matrix() {
    Map<List<String>, List<String>> rows = new LinkedHashMap<>();
    for (String setting : settings()) {
      String conflicts =
          COLUMNS.stream()
              .filter(column -> conflict(setting, column))
              .map(CompatibilityPageTest::label)
              .collect(Collectors.joining(", "));
      if (!conflicts.isEmpty()) {
        rows.computeIfAbsent(List.of(keyOf(setting), conflicts), row -> new ArrayList<>())
            .add(setting);
      }
    }
    StringBuilder table =
        new StringBuilder(
            "The table checks every setting against these:\n\n%s\n\n".formatted(listed(COLUMNS)));
    table.append("| Setting | Cannot be combined with |\n|---|---|\n");
    rows.forEach((row, same) -> table.append("| %s | %s |\n".formatted(listed(same), row.get(1))));
    return table.toString();
  }

  /** The values of {@code noise.by} mean nothing without their key. */
  private static String label(String column) {
    return keyOf(column).equals("noise.by") ? column : valueOf(column);
  }

  private static boolean conflict(String setting, String column) {
    if (keyOf(setting).equals(keyOf(column))) {
      return false;
    }
    // The adaptation is only ever used together with the measurement.
    boolean measures = setting.equals("training.adaptation=by-drift");
    ConfigErrors errors = new ConfigErrors();
    CompatibilityValidation.find(
        measures
            ? checks(errors, setting, column, "report.similarity=true")
            : checks(errors, setting, column));
    return ConfigKeys.all().stream().anyMatch(key -> errors.concern(key.path()));
  }

  private static String capabilities() {
    StringBuilder table =
        new StringBuilder(
            "| Capability | A setting that needs it requires | Needed by | Ruled out by |\n"
                + "|---|---|---|---|\n");
    for (Capability capability : Capability.values()) {
      table.append(
          "| `%s` | %s | %s | %s |\n"
              .formatted(
                  capability,
                  capability.description(),
                  declaring(capability, Declaration::needs),
                  declaring(capability, Declaration::rulesOut)));
    }
    return table.toString();
  }

  private static String declaring(
      Capability capability, Function<Declaration, Set<Capability>> side) {
    List<String> found =
        Stream.concat(settings().stream(), Stream.of("noise.adaptive=true"))
            .filter(setting ->
                declarations(setting).anyMatch(each -> side.apply(each).contains(capability)))
            .toList();
    UpdateWeighting plugin = updates -> new double[updates.size()];
    boolean weighting = side.apply(UpdateWeighting.declarationOf(plugin)).contains(capability);
    return Stream.of(listed(found), weighting ? "every `aggregation.weighting` plug-in" : "")
        .filter(text -> !text.isEmpty())
        .collect(Collectors.joining("<br>"));
  }

  private static Stream<Declaration> declarations(String setting) {
    // A staleness discount declares something only under a trigger that uses it.
    return DeclaredSettings.of(checks(new ConfigErrors(), "round.trigger=fedbuff", setting))
        .stream()
        .filter(declared -> declared.key().path().equals(keyOf(setting)))
        .map(DeclaredSetting::declaration);
  }

  private static String required() {
    Map<List<String>, List<String>> rows = new LinkedHashMap<>();
    for (Choice method : TrainingMethods.ALL.all()) {
      List<String> required =
          TrainingMethod.requiredSettingsOf(TrainingMethods.ALL.parse(method.name()));
      if (!required.isEmpty()) {
        rows.computeIfAbsent(required, row -> new ArrayList<>()).add(method.name());
      }
    }
    StringBuilder table = new StringBuilder("| `training.method` | Required values |\n|---|---|\n");
    rows.forEach((required, methods) ->
        table.append("| `%s` | %s |\n".formatted(String.join("`, `", methods), listed(required))));
    return table.toString();
  }

  private static Checks checks(ConfigErrors errors, String... settings) {
    Map<String, ConfigEntry> given = new LinkedHashMap<>();
    for (String setting : settings) {
      given.put(keyOf(setting), new ConfigEntry(keyOf(setting), valueOf(setting), "--set"));
    }
    return new Checks(new ConfigValues(given, new ConfigErrors()), errors);
  }

  private static String listed(List<String> settings) {
    Map<String, List<String>> byKey =
        settings.stream()
            .collect(
                Collectors.groupingBy(
                    CompatibilityPageTest::keyOf, LinkedHashMap::new, Collectors.toList()));
    return byKey.entrySet().stream()
        .map(entry -> "`%s`: %s".formatted(entry.getKey(), values(entry.getValue())))
        .collect(Collectors.joining("<br>"));
  }

  /** The values of one key's settings, or those left out if that is much shorter. */
  private static String values(List<String> chosen) {
    List<String> others =
        settings().stream()
            .filter(each -> keyOf(each).equals(keyOf(chosen.get(0))) && !chosen.contains(each))
            .toList();
    boolean byExclusion = !others.isEmpty() && others.size() + 3 < chosen.size();
    return (byExclusion ? others : chosen)
        .stream()
            .map(CompatibilityPageTest::valueOf)
            .collect(Collectors.joining(", ", byExclusion ? "all except " : "", ""));
  }

  private static String keyOf(String setting) {
    return setting.split("=", 2)[0];
  }

  private static String valueOf(String setting) {
    return setting.split("=", 2)[1];
  }
}
