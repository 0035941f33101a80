// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.broker.LocalBrokerSettings;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The job and the commands log in to a broker with the classes of a {@link LoginLibrary}. The
 * clients use another listener.
 */
@Tag("full")
class LoginLibraryITCase {

  private static final String SECURITY = "org.apache.kafka.common.security.";
  private static final String OAUTH_MODULE =
      SECURITY + "oauthbearer.OAuthBearerLoginModule required;";
  private static final List<String> VAULT =
      List.of(
          "sasl.mechanism=PLAIN",
          "config.providers=vault",
          "config.providers.vault.class=example.VaultProvider",
          "sasl.jaas.config=example.VaultModule required username=\"${vault:kafka:user}\";",
          "sasl.client.callback.handler.class=example.VaultHandler");
  private static final List<String> TOKENS =
      List.of(
          "sasl.mechanism=OAUTHBEARER",
          "sasl.jaas.config=" + OAUTH_MODULE,
          "sasl.login.callback.handler.class=example.TokenHandler",
          "sasl.client.callback.handler.class=example.TokenHandler");

  @TempDir static Path directory;
  private static String secured;
  private static List<String> plugins;
  private static LocalBroker broker;
  private static FlinkCluster cluster;

  @BeforeAll
  static void start() throws Exception {
    List<Path> libraries = new ArrayList<>(Repository.OLDER_CONNECTOR);
    libraries.add(LoginLibrary.buildStray(directory.resolve("stray.jar")));
    cluster = FlinkCluster.start(directory.resolve("flink"), 1, Map.of(), libraries, Map.of());
    // Two jars of the same name, in a folder that is awkward in a URL.
    Path other = Files.createDirectory(directory.resolve("vault 100%"));
    plugins =
        List.of(
            "--plugin=" + LoginLibrary.buildDependency(other.resolve("login.jar")),
            "--plugin=" + LoginLibrary.build(directory.resolve("login.jar")));
    secured = "localhost:" + FreePort.find();
    broker = LocalBroker.start(brokerSettings());
    cluster.awaitTaskManagers();
  }

  private static LocalBrokerSettings brokerSettings() {
    int port = FreePort.find();
    int controller = FreePort.find();
    String listeners = "PLAINTEXT://localhost:%d,LOGIN://%s".formatted(port, secured);
    Map<String, String> all = new HashMap<>();
    all.put("controller.quorum.voters", "1@localhost:" + controller);
    all.put("listeners", listeners + ",CONTROLLER://localhost:" + controller);
    all.put("advertised.listeners", listeners);
    all.put(
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT");
    all.put("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER");
    all.put("listener.name.login.oauthbearer.sasl.jaas.config", OAUTH_MODULE);
    all.put(
        "listener.name.login.plain.sasl.jaas.config",
        "%splain.PlainLoginModule required user_%s=\"%s\";"
            .formatted(SECURITY, LoginLibrary.USER, LoginLibrary.PASSWORD));
    return LocalBrokerSettings.temporary().withPort(port).withProperties(all);
  }

  @AfterAll
  static void stop() {
    if (cluster != null) {
      cluster.close();
    }
    if (broker != null) {
      broker.close();
    }
  }

  @Test
  void jobAndCommandsLogInWithAProviderAModuleAndAHandler() throws Exception {
    try (EncodedFederation federation = begin("vault")) {
      List<String> arguments = arguments(federation, VAULT);
      arguments.addAll(plugins);

      OperatorCommand doctor = OperatorCommand.doctor(directory, cluster, arguments);
      Stream.of("brokers", "transaction trial", "classes", "brokers from flink")
          .forEach(check -> assertThat(doctor.line(check)).startsWith("ok"));
      finish(federation, cluster.run(List.of(), arguments));
      assertThat(OperatorCommand.run(directory, arguments, "rounds").output())
          .contains("COMPLETED");
    }
  }

  /** Kafka registers its OAUTHBEARER client once in a JVM, for the first class loader. */
  @Test
  void jarWithATokenHandlerRunsTwiceInTheSameProcesses() throws Exception {
    Path jar = directory.resolve("with-login.jar");
    OperatorCommand written = OperatorCommand.run(directory, plugins, "jar", "--output=" + jar);
    assertThat(written.status()).as(written.output()).isZero();
    String uploaded = cluster.rest().upload(jar);

    for (String name : List.of("first", "second")) {
      try (EncodedFederation federation = begin(name)) {
        finish(federation, cluster.rest().run(uploaded, 1, arguments(federation, TOKENS)));
      }
    }
  }

  @Test
  void missingOrMisplacedLibraryIsNamedWithTheRemedy() throws Exception {
    try (EncodedFederation federation =
        EncodedFederation.prepare("missing", directory, broker.bootstrapServers(), Map.of())) {
      List<String> missing = arguments(federation, TOKENS);
      assertThatThrownBy(() -> cluster.run(List.of(), missing))
          .hasMessageContainingAll("names example.TokenHandler, which was not found", "--plugin");
      assertThat(OperatorCommand.run(directory, missing, "rounds").output())
          .contains("names example.TokenHandler, which was not found", "--plugin");

      List<String> stray =
          List.of(
              "sasl.mechanism=PLAIN", "sasl.client.callback.handler.class=example.StrayHandler");
      assertThat(
              OperatorCommand.doctor(directory, cluster, arguments(federation, stray))
                  .line("classes"))
          .startsWith("FAILED")
          .contains("example.StrayHandler, which is not a", "TaskManager", "--plugin");
    }
  }

  private static EncodedFederation begin(String name) throws Exception {
    return EncodedFederation.beginUndisturbed(name, directory, broker.bootstrapServers());
  }

  private static void finish(EncodedFederation federation, String job) throws Exception {
    cluster.rest().awaitRunning(job);
    assertThat(federation.awaitEnd().modelVersion()).isEqualTo(EncodedFederation.ROUNDS);
    cluster.rest().requireNoFailure(job);
    cluster.rest().cancel(job);
  }

  private static List<String> arguments(EncodedFederation federation, List<String> login) {
    List<String> all = new ArrayList<>(federation.arguments());
    all.replaceAll(argument -> argument.replace(broker.bootstrapServers(), secured));
    all.add("--set=kafka.properties.security.protocol=SASL_PLAINTEXT");
    login.forEach(property -> all.add("--set=kafka.properties." + property));
    return all;
  }
}
