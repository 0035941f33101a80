// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.flink.runtime.util.bash.BashJavaUtils;

/**
 * Flink as Maven Central has it: the jars without the scripts. What the scripts work out (heap,
 * direct memory, JVM flags) comes from the class that they ask too.
 *
 * @param home folder with {@code lib} and {@code plugins}
 * @param nd4j folder with the jars that users put into {@code lib}
 */
record AssembledFlink(Path home, Path nd4j, Path lib) implements FlinkInstallation {

  private static final String ANSWER = "BASH_JAVA_UTILS_EXEC_RESULT:";

  AssembledFlink(Path home, Path nd4j) {
    this(home, nd4j, home.resolve("lib"));
  }

  @Override
  public FlinkInstallation withLib(Path other) {
    return new AssembledFlink(home, nd4j, other);
  }

  @Override
  public String name() {
    return "assembled";
  }

  @Override
  public List<String> jobManager(Path conf) throws Exception {
    List<String> resources = resources("GET_JM_RESOURCE_PARAMS", conf);
    List<String> command = jvm(conf, "log4j-console.properties");
    command.addAll(words(resources.get(0)));
    command.add("org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint");
    command.addAll(List.of("--configDir", conf.toString()));
    command.addAll(words(resources.get(1)));
    return command;
  }

  @Override
  public List<String> taskManager(Path conf) throws Exception {
    List<String> resources = resources("GET_TM_RESOURCE_PARAMS", conf);
    List<String> command = jvm(conf, "log4j-console.properties");
    FlinkConfiguration.read(conf)
        .get("env.java.opts.taskmanager")
        .ifPresent(flags -> command.addAll(words(flags)));
    command.addAll(words(resources.get(0)));
    command.add("org.apache.flink.runtime.taskexecutor.TaskManagerRunner");
    command.addAll(List.of("--configDir", conf.toString()));
    command.addAll(words(resources.get(1)));
    return command;
  }

  @Override
  public List<String> commandLine(Path conf) throws Exception {
    List<String> command = jvm(conf, "log4j-cli.properties");
    command.add("org.apache.flink.client.cli.CliFrontend");
    return command;
  }

  @Override
  public Map<String, String> environment(Path conf) {
    return Map.of(
        "FLINK_CONF_DIR", conf.toString(),
        "FLINK_LIB_DIR", lib.toString(),
        "FLINK_PLUGINS_DIR", home.resolve("plugins").toString());
  }

  /** The flags of every process, ending with the class path; flags may follow it. */
  private List<String> jvm(Path conf, String logging) throws Exception {
    List<String> command = new ArrayList<>();
    FlinkConfiguration settings = FlinkConfiguration.read(conf);
    command.add(
        settings.get("env.java.home").map(java -> java + "/bin/java").orElse(Repository.java()));
    settings.get("env.java.opts.all").ifPresent(flags -> command.addAll(words(flags)));
    command.add("-Dlog4j.configurationFile=" + conf.resolve(logging).toUri());
    command.addAll(List.of("-cp", lib + "/*:" + nd4j + "/*:" + Repository.CONNECTOR_BASE));
    return command;
  }

  /** JVM flags, then dynamic properties, each in one line. */
  private static List<String> resources(String question, Path conf) throws Exception {
    String said = ask(question, conf);
    List<String> answer =
        said.lines()
            .filter(line -> line.startsWith(ANSWER))
            .map(line -> line.substring(ANSWER.length()))
            .toList();
    if (answer.size() != 2) {
      throw new AssertionError("%s: %s".formatted(question, said));
    }
    return answer;
  }

  /** What the class prints. The scripts start a JVM for it, which costs more than it tells. */
  @SuppressWarnings("checkstyle:regexpsingleline")
  private static String ask(String question, Path conf) throws Exception {
    PrintStream out = System.out;
    ByteArrayOutputStream said = new ByteArrayOutputStream();
    System.setOut(new PrintStream(said, true, StandardCharsets.UTF_8));
    try {
      BashJavaUtils.main(new String[] {question, "--configDir", conf.toString()});
    } finally {
      System.setOut(out);
    }
    return said.toString(StandardCharsets.UTF_8);
  }

  private static List<String> words(String line) {
    return line.isBlank() ? List.of() : List.of(line.strip().split(" +"));
  }
}
