// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static anabranch.cluster.DocumentedCommands.command;
import static anabranch.cluster.DocumentedCommands.essence;
import static anabranch.cluster.DocumentedCommands.part;
import static anabranch.cluster.DocumentedCommands.words;
import static org.assertj.core.api.Assertions.assertThat;

import com.networknt.schema.Schema;
import com.networknt.schema.SchemaLocation;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/** The containers run what the cluster test runs, in the versions that the build has. */
class ComposeFileTest {

  private static final ObjectMapper JSON = new ObjectMapper();
  private static Schema specification;
  private static Map<?, ?> all;

  /** Those without a profile. */
  private static Map<?, ?> services;

  @BeforeAll
  static void read() throws IOException {
    all = part(DocumentedCommands.compose(), "services");
    services = new HashMap<>(all);
    services.keySet().removeIf(name -> part(all, name).containsKey("profiles"));
    // The schema's own name is relative.
    specification =
        SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
            .getSchema(
                SchemaLocation.of("https://compose-spec.io/"),
                JSON.readTree(
                    ComposeFileTest.class.getResourceAsStream("/compose-spec/compose-spec.json")));
  }

  @Test
  void followsTheComposeSpecification() throws IOException {
    ObjectNode file = JSON.valueToTree(DocumentedCommands.compose());
    assertThat(specification.validate(file)).isEmpty();

    file.withObject("/services/broker").put("imagee", "apache/kafka");
    assertThat(specification.validate(file)).isNotEmpty();
  }

  @Test
  void everyCommandIsOneOfTheReadmeOrOfFlink() throws IOException {
    List<List<String>> documented = new ArrayList<>();
    DocumentedCommands.readme().forEach(command -> documented.add(essence(command)));
    FlinkDistribution flink = new FlinkDistribution(Path.of(""));
    documented.add(flink.jobManager(Path.of("")));
    documented.add(flink.taskManager(Path.of("")));

    services.forEach((name, service) -> {
      List<String> command = command((Map<?, ?>) service);
      if (!command.isEmpty()) {
        assertThat(documented).as("command of %s", name).contains(essence(command));
      }
    });
    assertThat(services.keySet().stream().map(Object::toString))
        .contains("topics", "model", "jobmanager", "taskmanager", "submit", "client-1");
  }

  @Test
  void containersFindTheBrokerByItsName() {
    Map<?, ?> environment = part(part(services, "broker"), "environment");
    String advertised = environment.get("KAFKA_ADVERTISED_LISTENERS").toString();

    services.forEach((name, service) ->
        command((Map<?, ?>) service).stream()
            .filter(word -> word.startsWith("--set=kafka.bootstrap-servers="))
            .forEach(word ->
                assertThat(advertised)
                    .as("broker of %s", name)
                    .contains("CONTAINERS://" + word.substring(word.lastIndexOf('=') + 1))));
  }

  /** Whoever reaches Flink can run code there, and ZooKeeper says where Flink is. */
  @Test
  void clientsShareANetworkWithTheBrokerAlone() {
    Set<String> clients = networks("client-1");

    services
        .keySet()
        .forEach(name -> {
          if (name.toString().startsWith("client-")) {
            assertThat(networks(name)).as("networks of %s", name).isEqualTo(clients);
          } else if (!name.equals("broker")) {
            assertThat(networks(name))
                .as("networks of %s", name)
                .doesNotContainAnyElementsOf(clients);
          }
        });
    assertThat(networks("broker")).containsAll(clients).containsAll(networks("jobmanager"));
  }

  @Test
  void everyServerReturnsAfterACrashOrAReboot() {
    assertThat(all.keySet().stream().map(Object::toString))
        .filteredOn(name -> !name.matches("topics|model|submit|client-\\d+"))
        .contains("broker")
        .allMatch(name -> "unless-stopped".equals(part(all, name).get("restart")));
  }

  @Test
  void portsAreOpenToThisMachineAlone() {
    all.forEach((name, service) ->
        assertThat(words((Map<?, ?>) service, "ports"))
            .as("ports of %s", name)
            .allMatch(port -> port.startsWith("127.0.0.1:")));
  }

  @Test
  void versionsAreThoseOfTheBuild() throws IOException {
    assertThat(part(services, "broker"))
        .extracting(broker -> broker.get("image"))
        .isEqualTo("apache/kafka:" + System.getProperty("kafka.version"));
    assertThat(Files.readString(Repository.ROOT.resolve("deploy/Dockerfile")))
        .contains("FROM flink:%s-java21 ".formatted(System.getProperty("flink.version")));
    assertThat(command(part(services, "submit"))).contains(Repository.JOB_JAR);
  }

  @Test
  void everyImageIsPinned() {
    all.forEach((name, service) ->
        assertThat(((Map<?, ?>) service).get("image").toString())
            .as("image of %s", name)
            .matches(".+:v?\\d+\\.\\d+\\.\\d+"));
  }

  @Test
  void oneServiceBuildsEachOfOurImagesAndAllOthersWithItWaitForThatOne() {
    Map<Object, List<Object>> users =
        services.keySet().stream()
            .filter(name -> image(name).startsWith("anabranch/"))
            .collect(Collectors.groupingBy(ComposeFileTest::image, Collectors.toList()));

    assertThat(users).hasSize(3);
    users.forEach((image, names) -> {
      List<Object> builders =
          names.stream().filter(name -> part(services, name).containsKey("build")).toList();
      assertThat(builders).as("builders of %s", image).hasSize(1);
      assertThat(names)
          .as("users of %s, which no registry has", image)
          .allMatch(name -> "never".equals(part(services, name).get("pull_policy")))
          .allMatch(name -> awaited(name).contains(builders.get(0)));
    });
  }

  @Test
  void servicesThatOthersWaitForTellTheirHealthOrEnd() {
    services.forEach((name, service) ->
        part((Map<?, ?>) service, "depends_on")
            .forEach((other, how) -> assertCanBeWaitedFor(other, ((Map<?, ?>) how))));
  }

  private static String image(Object service) {
    return part(services, service).get("image").toString();
  }

  private static Set<String> networks(Object service) {
    List<String> named = words(part(services, service), "networks");
    return named.isEmpty() ? Set.of("default") : Set.copyOf(named);
  }

  /** A service and all that it waits for. */
  private static Set<Object> awaited(Object service) {
    Set<Object> all = new HashSet<>(Set.of(service));
    part(part(services, service), "depends_on").keySet().forEach(o -> all.addAll(awaited(o)));
    return all;
  }

  private static void assertCanBeWaitedFor(Object name, Map<?, ?> how) {
    Map<?, ?> service = part(services, name);
    if ("service_healthy".equals(how.get("condition"))) {
      assertThat(service.containsKey("healthcheck")).as("health of %s", name).isTrue();
    } else {
      assertThat(how.get("condition")).isEqualTo("service_completed_successfully");
      assertThat(service.containsKey("restart")).as("restart of %s", name).isFalse();
    }
  }
}
