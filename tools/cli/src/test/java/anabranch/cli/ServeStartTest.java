// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.job.FlinkPaths;
import anabranch.job.Main;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.kafka.broker.FreePort;
import anabranch.local.JobStart;
import anabranch.protocol.model.Digest;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/** What {@code serve} refuses before it starts a broker. */
class ServeStartTest {

  static final Path SAVEPOINT =
      Path.of("../../dev/job-test/src/test/resources/releases/42278f1d/savepoint/_metadata");

  @TempDir Path folder;
  private Path checkpoint;

  @BeforeEach
  void storeCheckpoint() throws IOException {
    checkpoint = Files.createDirectories(folder.resolve("flink/checkpoints/job/chk-7"));
    Files.copy(SAVEPOINT, checkpoint.resolve("_metadata"));
  }

  /** The hash of each file, by its path in the directory. */
  static Map<Path, String> contents(Path directory) throws IOException {
    Map<Path, String> contents = new TreeMap<>();
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path file : files.toList()) {
        byte[] bytes = Files.isDirectory(file) ? new byte[0] : Files.readAllBytes(file);
        contents.put(directory.relativize(file), Digest.ofContent(bytes, 0, bytes.length).toHex());
      }
    }
    return contents;
  }

  private String refusal(String... options) throws IOException {
    Map<Path, String> before = contents(folder);
    List<String> arguments =
        new ArrayList<>(
            List.of(
                "serve",
                "--state=" + folder,
                "--set=federation=released",
                "--set=kafka.bootstrap-servers=localhost:" + FreePort.find()));
    arguments.addAll(List.of(options));
    CommandRun run = CommandRun.of(arguments.toArray(String[]::new));

    assertThat(run.exitCode()).isPositive();
    assertThat(contents(folder)).isEqualTo(before);
    return run.err();
  }

  private JobStart start(String... options) throws IOException {
    ServeStart start = new ServeStart();
    CommandSpec command =
        CommandSpec.create().addMixin("start", CommandSpec.forAnnotatedObject(start));
    new CommandLine(command).parseArgs(options);
    new ServeFolder(folder).requireReadable();
    return start.resolve(folder.resolve("flink"));
  }

  @Test
  void backupThatWasCopiedIntoAnotherIsRefused() throws IOException {
    new ServeFolder(folder.resolve("default")).createIfNew();

    assertThatThrownBy(this::start).hasMessageContaining("contains another state folder, default");
  }

  @Test
  void folderWithoutMarkerOrChecksumsOpens() throws IOException {
    Files.createDirectories(checkpoint.resolveSibling("chk-7.bak"));
    Files.copy(SAVEPOINT, checkpoint.resolveSibling("chk-7.bak/_metadata"));

    assertThat(start()).isEqualTo(JobStart.PLAIN.from(FlinkPaths.of(checkpoint)));
    assertThat(start("--skip-checkpoint")).isEqualTo(JobStart.PLAIN);
  }

  @Test
  void firstVersionOfMarkerAndChecksumsOpens() throws IOException {
    Files.writeString(folder.resolve("serve.json"), "{\"format\": 1}\n");
    CRC32C checksum = new CRC32C();
    checksum.update(Files.readAllBytes(SAVEPOINT));
    Files.writeString(
        checkpoint.resolve("anabranch.crc32c"), "%08x _metadata\n".formatted(checksum.getValue()));

    assertThat(start("--rewind"))
        .isEqualTo(JobStart.PLAIN.from(FlinkPaths.of(checkpoint)).rewinding());
  }

  @Test
  void onlyANewFederationIsRefusedForSettingsThatCannotConverge(@TempDir Path empty)
      throws ConfigException {
    FederationConfig config =
        FederationConfigLoader.load(
            null,
            List.of(
                "federation=f",
                "kafka.bootstrap-servers=localhost:9092",
                "aggregation.optimizer=control-variate"));
    StringWriter printed = new StringWriter();
    PrintWriter out = new PrintWriter(printed);

    assertThatThrownBy(() -> new ServeFolder(empty).checkConvergence(config, "f.yaml", out))
        .hasMessageContainingAll("f.yaml: 1 error", "Set training.method to scaffold");
    new ServeFolder(folder).checkConvergence(config, "f.yaml", out);
    assertThat(printed.toString()).startsWith("warning  aggregation.optimizer: control-variate");
  }

  @Test
  void onlyANewFolderGetsTheNewestDefaults(@TempDir Path empty) throws IOException {
    ServeFolder earlier = new ServeFolder(folder);
    earlier.createIfNew();
    assertThat(earlier.defaults()).isEmpty();
    earlier.mark();
    assertThat(earlier.defaults()).isEmpty();

    ServeFolder created = new ServeFolder(empty);
    created.createIfNew();
    Files.createDirectory(created.broker());
    created.mark();
    assertThat(empty.resolve("serve.json")).hasContent("{\"format\": 1, \"defaults\": 1}");
    assertThat(created.defaults()).isEqualTo(ServeDefaults.of(1));
  }

  @ParameterizedTest
  @ValueSource(strings = {"99", "-1", "\"1\""})
  void unknownDefaultsAreRefused(String edition) throws IOException {
    Files.writeString(
        folder.resolve("serve.json"), "{\"format\": 1, \"defaults\": %s}".formatted(edition));

    assertThat(refusal()).contains("written by a newer release", "defaults " + edition);
  }

  @Test
  void newerFolderIsRefused() throws IOException {
    Files.writeString(folder.resolve("serve.json"), "{\"format\": 2, \"more\": []}");

    assertThat(refusal()).contains("written by a newer release", "format 2", "--state");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "{", "[]", "{\"format\": \"1\"}", "{\"format\": 0}"})
  void damagedMarkerIsRefused(String content) throws IOException {
    Files.writeString(folder.resolve("serve.json"), content);

    assertThat(refusal()).contains("serve.json is damaged");
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 3, 8, 500, 9_000, 18_500})
  void truncatedMetadataIsRefused(int length) throws IOException {
    Files.write(
        checkpoint.resolve("_metadata"), Arrays.copyOf(Files.readAllBytes(SAVEPOINT), length));

    assertThat(refusal())
        .contains("is damaged", checkpoint.toString(), "--skip-checkpoint", "--from-checkpoint");
  }

  @Test
  void metadataOfANewerFlinkIsRefusedAsNewer() throws IOException {
    byte[] metadata = Files.readAllBytes(SAVEPOINT);
    ByteBuffer.wrap(metadata).putInt(4, 99);
    Files.write(checkpoint.resolve("_metadata"), metadata);

    assertThat(refusal()).contains("written by a newer release");
  }

  @Test
  void changedOrMissingStateFileIsRefusedUntilItIsBack() throws IOException {
    Path file = Files.writeString(checkpoint.resolve("0a1b-2c"), "weights");
    new CheckpointFiles(checkpoint).writeChecksums();

    Files.writeString(file, "weighty");
    assertThat(refusal()).contains("0a1b-2c does not match its checksum");
    Files.delete(file);
    assertThat(refusal()).contains("0a1b-2c is missing");
    Files.writeString(file, "weights");
    assertThat(start().savepoint()).isEqualTo(FlinkPaths.of(checkpoint));
  }

  @Test
  void checkpointThatHasLostItsMetadataIsNotSkippedSilently() throws IOException {
    new CheckpointFiles(checkpoint).writeChecksums();
    Files.delete(checkpoint.resolve("_metadata"));

    assertThat(refusal()).contains("_metadata is missing", "--skip-checkpoint");
  }

  @Test
  void contradictoryOptionsAreRefused() throws IOException {
    assertThat(refusal("--skip-checkpoint", "--rewind")).contains("--rewind needs a checkpoint");
    assertThat(refusal("--skip-checkpoint", "--from-checkpoint=" + checkpoint)).contains("either");
    assertThat(refusal("--without-job", "--rewind")).contains("starts no job");
    assertThat(refusal("--from-checkpoint=" + folder)).contains("is not a checkpoint");
  }

  /** The job's messages suggest its own options, and {@code serve} prints those messages. */
  @Test
  void serveHasEveryOptionOfTheJob() {
    CommandSpec serve = Anabranch.commandLine().getSubcommands().get("serve").getCommandSpec();
    List<String> ofJob =
        Stream.of(Main.class.getDeclaredFields())
            .filter(field -> field.isAnnotationPresent(Option.class))
            // Hidden options are deprecated aliases, which no message suggests.
            .filter(field -> !field.getAnnotation(Option.class).hidden())
            .flatMap(field -> Stream.of(field.getAnnotation(Option.class).names()))
            .toList();

    assertThat(ofJob).contains("--rewind");
    assertThat(serve.optionsMap().keySet()).containsAll(ofJob);
  }
}
