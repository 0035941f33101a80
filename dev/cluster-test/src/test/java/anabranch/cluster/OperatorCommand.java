// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The result of an {@code anabranch} command that ran in a process of its own. */
record OperatorCommand(int status, String output) {

  /**
   * @param directory for the log
   */
  static OperatorCommand run(Path directory, List<String> arguments, String... command)
      throws Exception {
    List<String> all = new ArrayList<>(Repository.launcher());
    all.addAll(List.of(command));
    all.addAll(arguments);
    Path logs = Files.createTempDirectory(directory, command[0]);
    try (ChildProcess process = ChildProcess.start(command[0], logs, all, Map.of())) {
      return new OperatorCommand(process.awaitExit(Duration.ofMinutes(5)), process.output());
    }
  }

  static OperatorCommand doctor(Path directory, FlinkCluster cluster, List<String> arguments)
      throws Exception {
    cluster.awaitTaskManagers();
    return run(directory, arguments, "doctor", "--flink=" + cluster.rest().address());
  }

  /** The doctor's line for a check. */
  String line(String check) {
    return output
        .lines()
        .filter(line -> line.matches("(ok|warning|FAILED|not checked) +" + check + "  .*"))
        .findFirst()
        .orElseThrow(() -> new AssertionError(check + " is missing in " + output));
  }
}
