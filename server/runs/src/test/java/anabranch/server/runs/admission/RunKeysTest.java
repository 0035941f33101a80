// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.job.config.ConfigException;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which keys a submission may set. */
class RunKeysTest {
  @TempDir Path folder;
  private RunSettings settings;

  @BeforeEach
  void configureServer() throws ConfigException {
    settings = new RunSettings(TestRuns.SERVER, null);
  }

  @Test
  void noCharacterInANameOpensASectionOfTheServer() {
    for (String section : List.of("kafka.properties.", "kafka.topics.all.", "kafka.principals.")) {
      for (String name : List.of("a", "a\n", "\ra", "a\u0085b", "a\u2028", "a\u2029", "a=\n", "")) {
        assertThatThrownBy(
                () -> settings.resolve(Map.of(section + name, "${file:absent.txt}"), 2, true))
            .hasMessageContaining("is a setting of the server");
      }
    }
  }

  @Test
  void undeclaredKeyIsRefusedWithTheNearestOne() {
    for (String key : List.of("kafka.keep-updates\n", "\nplugins", "round.limit.a", "stop")) {
      assertThatThrownBy(() -> settings.resolve(Map.of(key, "1"), 2, true))
          .isInstanceOf(ConfigException.class);
    }
    assertThatThrownBy(() -> settings.resolve(Map.of("round.limt", "1"), 2, true))
        .hasMessageContaining("the nearest is round.limit");
  }

  @Test
  void runHasTheKeysThatItHadInRelease04() throws ConfigException {
    String ofServer =
        "federation|auth|plugins|checkpoint\\..*|kafka\\.(?!keep-updates).*|protection\\.(job-key|key-file|openers)";
    Map<String, String> declared = settings.server().publicSettings();
    assertThat(declared).hasSizeGreaterThan(100);
    for (String key : declared.keySet()) {
      Map<String, String> one = Map.of(key, declared.get(key));
      if (key.matches(ofServer)) {
        assertThatThrownBy(() -> settings.resolve(one, 2, true))
            .hasMessageContaining("is a setting of the server");
      } else {
        assertThat(settings.resolve(one, 2, true)).containsAllEntriesOf(one);
      }
    }
    assertThat(settings.resolve(Map.of("aggregation.server-learning-rate", "0.5"), 2, true))
        .containsEntry("aggregation.optimizer", "sgd(0.5)");
  }

  @Test
  void referenceInAnAppsSettingStaysText() throws Exception {
    String text = "${file:absent.txt} ${PATH}";
    Map<String, String> resolved = settings.resolve(Map.of("training.extra.note", text), 2, true);

    assertThat(settings.validate(resolved, 2).training().extra()).containsEntry("note", text);
  }

  @Test
  void serverKeyThatRelease04HasStoredWithARunIsNotUsed() throws Exception {
    Map<String, String> stored =
        Map.of("kafka.properties.note\n", "${file:absent.txt}", "round.limit", "3");
    Run run = TestRuns.store(new RunStore(folder), 1, List.of("a"), Map.of("settings", stored));

    assertThat(settings.ofJob(run.definition(), null))
        .doesNotContainKey("kafka.properties.note\n")
        .containsEntry("round.limit", "3");
  }
}
