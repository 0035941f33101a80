// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** {@code deploy/README.md} describes what is there and has users run what the tests run. */
@Tag("manual")
class DeployPageTest {

  private static final Path DEPLOY = Repository.ROOT.resolve("deploy");

  private static final Pattern ADDRESS = Pattern.compile("localhost:(\\d+)");
  private static final Set<String> COMPOSE_OPTIONS = Set.of("--build", "--detach", "--follow");

  private static String page;
  private static Map<?, ?> services;

  @BeforeAll
  static void read() throws IOException {
    page = Files.readString(DEPLOY.resolve("README.md"));
    services = DocumentedCommands.part(DocumentedCommands.compose(), "services");
  }

  @Test
  void everyCommandIsOneThatTheTestsRun() throws IOException {
    List<String> known = new ArrayList<>();
    DocumentedCommands.readme().forEach(command -> known.add(String.join(" ", command)));
    Files.readAllLines(Repository.ROOT.resolve("dev/cluster-test/flink-distribution"))
        .forEach(line -> known.add(line.strip()));
    FlinkDistribution flink = new FlinkDistribution(Path.of("\"$FLINK_HOME"));
    for (List<String> script :
        List.of(flink.jobManager(Path.of("")), flink.taskManager(Path.of("")))) {
      known.add(script.get(0) + "\" " + script.get(1));
    }

    // The replay of the Compose file reads and runs the commands of this section.
    String others = page.replaceFirst("(?s)\n## A study in containers.*?(?=\n## )", "");
    for (List<String> command : DocumentedCommands.in(others)) {
      if (command.subList(0, 2).equals(List.of("docker", "compose"))) {
        assertThat(command.get(2)).isIn("up", "ps", "logs", "down");
        assertThat(command.subList(3, command.size()))
            .allMatch(word -> COMPOSE_OPTIONS.contains(word) || services.containsKey(word));
      } else if (!command.get(0).equals("keytool")) { // RestCertificateITCase runs it.
        assertThat(known).contains(String.join(" ", command));
      }
    }
  }

  @Test
  void addressesAreThoseOfTheContainers() {
    Set<String> published =
        services.values().stream()
            .flatMap(service -> DocumentedCommands.words((Map<?, ?>) service, "ports").stream())
            .map(port -> port.split(":")[1])
            .collect(Collectors.toSet());

    assertThat(matches(ADDRESS, page)).isEqualTo(published);
  }

  private static Set<String> matches(Pattern pattern, String text) {
    return pattern
        .matcher(text)
        .results()
        .map((MatchResult match) -> match.group(1))
        .collect(Collectors.toSet());
  }
}
