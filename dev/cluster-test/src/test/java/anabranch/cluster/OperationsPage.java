// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.local.LocalFlink;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * Types sections of {@code docs/operations.md}, with what earlier commands have printed in the
 * place of its capitals.
 */
final class OperationsPage {

  private static final Pattern SAVEPOINT = Pattern.compile("Savepoint completed. Path: (\\S+)");

  private final FlinkCluster cluster;
  private final CountedFederation federation;
  private final Path directory;
  private String savepoint;
  private String job;

  /**
   * @param directory with the cluster's in its folder {@code flink}
   */
  OperationsPage(FlinkCluster cluster, CountedFederation federation, Path directory) {
    this.cluster = cluster;
    this.federation = federation;
    this.directory = directory;
  }

  /** Demands that each command of a section succeeds; returns the id of the newest job. */
  String type(String title, String runningJob) throws Exception {
    job = runningJob;
    String section =
        Files.readString(Repository.ROOT.resolve("docs/operations.md"))
            .split("### " + title)[1]
            .split("\n### ")[0];
    List<List<String>> commands = DocumentedCommands.in(section);
    assertThat(commands).isNotEmpty();
    for (List<String> command : commands) {
      List<String> arguments = new ArrayList<>();
      for (String word : command.subList(1, command.size())) {
        arguments.add(here(word));
      }
      if (arguments.contains("--config")) {
        federation.arguments().stream()
            .filter(word -> word.startsWith("--set"))
            .forEach(arguments::add);
      }
      switch (command.get(0)) {
        case "flink" -> flink(arguments);
        case "anabranch" -> anabranch(arguments);
        default -> {
          assertThat(command)
              .containsExactly("\"$FLINK_HOME/bin/jobmanager.sh\"", "start-foreground");
          cluster.startJobManager();
        }
      }
    }
    return job;
  }

  private String here(String word) throws IOException {
    return switch (word) {
      case "JOB_ID" -> job;
      case "SAVEPOINT" -> savepoint;
      case "CHECKPOINT" -> LocalFlink.newestCheckpoint(directory.resolve("flink")).orElseThrow();
      case "MODEL.safetensors" -> directory.resolve(word).toString();
      case "fashion" -> CountedFederation.NAME;
      default -> word;
    };
  }

  private void flink(List<String> arguments) throws Exception {
    if (arguments.get(0).equals("run")) {
      job = cluster.submit(arguments);
    } else {
      String said = cluster.flink(arguments);
      assertThat(said).contains(job);
      SAVEPOINT.matcher(said).results().forEach(found -> savepoint = found.group(1));
    }
  }

  private void anabranch(List<String> arguments) throws Exception {
    List<String> command = new ArrayList<>(Repository.launcher());
    command.addAll(arguments);
    try (ChildProcess process =
        ChildProcess.start(arguments.get(0), directory.resolve("logs"), command, Map.of())) {
      process.finish(Duration.ofMinutes(5));
    }
  }
}
