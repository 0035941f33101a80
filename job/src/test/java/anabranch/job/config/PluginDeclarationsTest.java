// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import anabranch.udf.choice.ChoiceProvider;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The validation knows plug-ins only by their interfaces and declarations. */
class PluginDeclarationsTest {

  private static final String MASKED =
      "protection.kind=masked protection.key-file=k protection.job-key=%s protection.openers=1/%1$s/%1$s"
          .formatted("ab".repeat(32));

  private final ClassLoader before = Thread.currentThread().getContextClassLoader();
  private URLClassLoader loader;

  @BeforeEach
  void register(@TempDir Path folder) throws IOException {
    Path services = Files.createDirectories(folder.resolve("META-INF/services"));
    Files.writeString(
        services.resolve(ChoiceProvider.class.getName()), DeclaringPlugins.class.getName());
    loader = new URLClassLoader(new URL[] {folder.toUri().toURL()}, before);
    Thread.currentThread().setContextClassLoader(loader);
  }

  @AfterEach
  void unregister() throws IOException {
    Thread.currentThread().setContextClassLoader(before);
    loader.close();
  }

  private static String[] settings(String text) {
    return text.replace("MASKED", MASKED).split(" ");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "aggregation.rule=half-mean MASKED",
        "aggregation.rule=half-mean noise.by=job",
        "aggregation.rule=undeclared-mean round.trigger=fedbuff encoding.preset=top-k(0.1)",
        "aggregation.clipping=limit-two noise.by=job noise.clip=2",
        "aggregation.clipping=by-weight",
        "training.method=stateless MASKED",
        "aggregation.weighting=doubled aggregation.rule=median aggregation.clipping=relative",
        "aggregation.weighting=doubled round.trigger=fedbuff",
        "aggregation.weighting=doubled aggregation.selection=krum aggregation.optimizer=adam"
      })
  void accepts(String settings) {
    assertThatCode(() -> Configurations.with(settings(settings))).doesNotThrowAnyException();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          aggregation.rule=undeclared-mean | MASKED | weighted sum
          aggregation.rule=false-claim | MASKED | weighted sum
          aggregation.rule=false-claim | encoding.preset=top-k(0.1) | every element
          aggregation.rule=false-claim | round.trigger=fedbuff | synchronous rounds
          aggregation.rule=half-mean | protection.kind=encrypted | exactly the weighted mean
          aggregation.rule=half-mean | training.method=lag | exactly the weighted mean
          aggregation.optimizer=undeclared-step | protection.kind=encrypted | optimizer step
          aggregation.clipping=by-weight | MASKED | the same for all sites
          aggregation.clipping=by-weight | noise.by=job | clipped at noise.clip
          cohort.sampling=root-weights | MASKED | their sample counts
          training.method=custom training.extra.method=own | MASKED | earlier rounds
          training.method=custom training.extra.method=own | schedule.blocks=sequential | whole model
          training.method=stateless | noise.by=training | plain local training
          aggregation.weighting=doubled | MASKED | its own factor
          aggregation.weighting=doubled | protection.kind=encrypted | its own factor
          aggregation.weighting=doubled | noise.by=job | its own factor
          aggregation.weighting=doubled | noise.by=clients | its own factor
          aggregation.weighting=doubled | noise.by=training | its own factor
          aggregation.weighting=doubled | round.trigger=fedasync | its own factor
          aggregation.weighting=doubled | cohort.sampling=ornstein-uhlenbeck | its own factor
          aggregation.weighting=doubled | training.method=laq | its own factor
          aggregation.weighting=doubled | training.method=scaffold | its own factor
          aggregation.weighting=doubled | aggregation.rule=majority-vote | its own factor
          aggregation.weighting=doubled | encoding.reference=weights | deltas, not weights
          """)
  void refuses(String plugin, String other, String reason) {
    assertThat(Configurations.error(settings(plugin + " " + other)))
        .contains(plugin.split("=")[0], settings(other)[0].split("=")[0], reason);
  }

  @ParameterizedTest
  @CsvSource({"0, 'round.nothing=1'", "1, 'round.quorum'", "2, 'round.quorum=many'", "3, no plan"})
  void aFaultyDeclarationIsOneErrorAtItsKey(int fault, String detail) {
    assertThat(Configurations.error("training.method=faulty(%d)".formatted(fault)))
        .startsWith("--set: training.method: faulty")
        .contains(detail, "Fix the plug-in");
  }

  @Test
  void clientsApplyAPluginsFixedLimitUnderMasks() throws ConfigException {
    FederationConfig config =
        Configurations.with(settings("aggregation.clipping=limit-two MASKED"));

    assertThat(config.privacy().protection().clip()).isEqualTo(2);
  }
}
