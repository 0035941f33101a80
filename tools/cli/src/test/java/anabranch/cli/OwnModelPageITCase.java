// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import anabranch.job.config.FederationConfigLoader;
import anabranch.kafka.broker.LocalBroker;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlink;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Types {@code docs/your-own-model.md} word for word in an empty folder beside the repository. Only
 * the broker's address is another, the job runs in this JVM, and nothing is built, since that is
 * done. It needs a {@code python3} on the PATH that has PyTorch already, and is skipped otherwise.
 */
class OwnModelPageITCase {

  private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();
  private static final int PATIENCE_MINUTES = 20;
  private static final int HOSPITALS = 6;

  private static final Pattern BLOCK = Pattern.compile("(?s)```(\\w*)\\n(.*?)```");
  private static final Pattern FILE = Pattern.compile("`([\\w-]+\\.(?:py|yaml))`");

  private static final String WHERE_PYTORCH_IS =
      "import pathlib, torch; print(pathlib.Path(torch.__file__).parents[1])";

  @TempDir private Path directory;

  private Path folder;
  private String packages;

  @Test
  void pageLeadsFromAScriptToAFederationAndBack() throws Exception {
    packages = findPyTorch();
    folder = Files.createDirectory(directory.resolve("readmission"));
    standInForTheClone(Files.createDirectory(directory.resolve("anabranch")));
    String broker = LocalBroker.shared().bootstrapServers();
    List<String> commands = write(broker);
    int job = commands.stream().map(OwnModelPageITCase::isJob).toList().indexOf(true);

    String before = type(String.join("", commands.subList(0, job)));
    assertThat(before.lines().filter(line -> line.matches("hospital-\\d +\\d+ +0\\.\\d+ .*")))
        .hasSize(HOSPITALS);

    Path config = folder.resolve("federation.yaml");
    try (LocalFederation federation =
        LocalFederation.of(any -> FederationConfigLoader.load(config, List.of()))
            .on(broker)
            .on(LocalFlink.shared())
            .start()) {
      String after =
          type(
              ". venv/bin/activate\n"
                  + String.join("", commands.subList(job + 1, commands.size())));
      federation.requireHealth();
      assertThat(after.lines().filter(line -> line.matches("hospital-\\d: AUC .* together, .*")))
          .hasSize(HOSPITALS);
      assertThat(after.lines()).last().isEqualTo("<All keys matched successfully>");
    }
  }

  /**
   * Writes the files of the page, each named before its content; returns the blocks of commands.
   */
  private List<String> write(String broker) throws IOException {
    String page =
        Files.readString(ROOT.resolve("docs/your-own-model.md")).replace("localhost:9092", broker);
    List<String> commands = new ArrayList<>();
    int end = 0;
    for (MatchResult block : BLOCK.matcher(page).results().toList()) {
      switch (block.group(1)) {
        case "" -> commands.add(block.group(2));
        case "text" -> {
          // What they say.
        }
        default -> {
          List<MatchResult> names =
              FILE.matcher(page.substring(end, block.start())).results().toList();
          Files.writeString(folder.resolve(names.get(names.size() - 1).group(1)), block.group(2));
        }
      }
      end = block.end();
    }
    return commands;
  }

  private static boolean isJob(String commands) {
    return commands.startsWith("flink run ");
  }

  /** Where PyTorch lies: pip takes it from there, and does not download it. */
  private String findPyTorch() throws Exception {
    Path said = directory.resolve("pytorch.txt");
    Process process;
    try {
      process =
          new ProcessBuilder("python3", "-c", WHERE_PYTORCH_IS)
              .redirectOutput(said.toFile())
              .redirectError(ProcessBuilder.Redirect.DISCARD)
              .start();
    } catch (IOException e) {
      process = null;
    }
    assumeThat(process != null && process.waitFor() == 0)
        .as("skipped: there is no python3 with PyTorch on the PATH")
        .isTrue();
    return Files.readString(said).strip();
  }

  /** All of the repository, with a launcher that does not build. */
  private static void standInForTheClone(Path clone) throws IOException {
    try (Stream<Path> all = Files.list(ROOT)) {
      for (Path each : all.filter(path -> !path.endsWith("anabranch")).toList()) {
        Files.createSymbolicLink(clone.resolve(each.getFileName()), each);
      }
    }
    Path launcher = clone.resolve("anabranch");
    Files.writeString(
        launcher,
        "#!/bin/sh\nexec '%s' '@%s' -cp '%s' %s \"$@\"%n"
            .formatted(
                ProcessHandle.current().info().command().orElseThrow(),
                Path.of("target", "launcher", "jvm.options").toAbsolutePath(),
                System.getProperty("java.class.path"),
                Anabranch.class.getName()));
    assertThat(launcher.toFile().setExecutable(true)).isTrue();
  }

  /** Types commands, of which each has to succeed; returns what they say. */
  private String type(String commands) throws Exception {
    File said = directory.resolve("said.txt").toFile();
    ProcessBuilder shell =
        new ProcessBuilder("bash", "-ec", commands)
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(said);
    shell.environment().put("PYTHONPATH", packages);
    shell.environment().put("XDG_STATE_HOME", directory.resolve("state").toString());
    Process process = shell.start();
    boolean ended = process.waitFor(PATIENCE_MINUTES, TimeUnit.MINUTES);
    if (!ended) {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly();
    }
    String output = Files.readString(said.toPath());
    assertThat(ended).as(output).isTrue();
    assertThat(process.exitValue()).as(output).isZero();
    return output;
  }
}
