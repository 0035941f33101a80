// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.FlinkPaths;
import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBroker;
import anabranch.local.LocalFlink;
import anabranch.local.LocalFlinkSettings;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * What the doctor says of Flink: a cluster with two TaskManagers of two slots that is given the
 * job's real jar by REST.
 */
@Tag("slow")
class DoctorFlinkITCase {

  private static final List<String> FLINK_CHECKS =
      List.of(
          "flink",
          "rest access",
          "slots",
          "heap",
          "probe job",
          "versions",
          "classes",
          "checkpoint folder",
          "brokers from flink",
          "nd4j",
          "flink clocks");

  @TempDir static Path directory;

  private static LocalFlink flink;
  private static URI rest;

  @BeforeAll
  static void start() throws Exception {
    ExaminedFederations.prepare(LocalBroker.shared(), "demo");
    flink = cluster(2, true);
    rest = flink.address();
  }

  @AfterAll
  static void stop() {
    flink.close();
  }

  @Test
  void everythingInOrderEndsWithZeroAndLeavesNothingBehind() throws Exception {
    CommandRun run = doctor(rest, "--parallelism=4");

    assertThat(run.exitCode()).as(run.out() + run.err()).isZero();
    FLINK_CHECKS.forEach(check -> assertThat(run.line(check)).startsWith("ok"));
    assertThat(run.line("high availability")).startsWith("warning").contains("must be resubmitted");
    assertThat(run.line("slots")).contains("4 of 4 free on 2 TaskManagers, the job needs 4");
    assertThat(run.line("probe job")).contains("ran on the JobManager and all 2 TaskManagers");
    assertThat(run.line("versions")).contains("on Java " + System.getProperty("java.version"));
    assertThat(run.line("checkpoint folder")).contains("/checkpoints, written", "MB free");
    assertThat(run.line("flink clocks")).contains("JobManager", "TaskManager ");
    assertThat(get("/jars").path("files")).isEmpty();
    awaitEmptyFolder();
  }

  @Test
  @Tag("full")
  void folderThatNobodyCanWriteToFailsForEveryProcess() throws Exception {
    Path file = Files.createTempFile(directory, "no", "folder");

    CommandRun run = doctor(rest, "--set=checkpoint.dir=" + FlinkPaths.of(file));

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.line("checkpoint folder"))
        .startsWith("FAILED")
        .contains(FlinkPaths.of(file) + " cannot be used (")
        .containsPattern(" by JobManager on \\S+ TaskManager \\S+ on \\S+ TaskManager ")
        .contains("to shared storage");
  }

  @Test
  @Tag("full")
  void brokersThatFlinkDoesNotReachFail() throws Exception {
    CommandRun run =
        CommandRun.of(
            "doctor",
            "--flink=" + rest,
            "--job-jar=" + jobJar(),
            "--set=federation=demo",
            "--set=kafka.bootstrap-servers=localhost:" + FreePort.find());

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.line("brokers")).startsWith("FAILED");
    assertThat(run.line("brokers from flink"))
        .startsWith("FAILED")
        .contains("no Kafka broker answers at localhost:")
        .containsPattern("from JobManager on \\S+ TaskManager \\S+ on \\S+ TaskManager ");
  }

  @Test
  @Tag("full")
  void nd4jThatIsNeededAndMissingFails() throws Exception {
    CommandRun run = doctor(rest, "--set=report.similarity=true");

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.line("nd4j"))
        .startsWith("FAILED")
        .contains("missing on JobManager", ", TaskManager ", "Flink's lib/");
  }

  @Test
  @Tag("full")
  void tooFewSlotsFailAndTheRestIsCheckedAllTheSame() throws Exception {
    CommandRun run = doctor(rest, "--parallelism=5");

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.line("slots"))
        .startsWith("FAILED")
        .contains("4 of 4 free on 2 TaskManagers, the job needs 5");
    assertThat(run.line("checkpoint folder")).startsWith("ok");
  }

  @Test
  @Tag("full")
  void withoutAFreeSlotItIsSaidWhatIsNotChecked() throws Exception {
    try (LocalFlink empty = cluster(0, true)) {
      CommandRun run = doctor(empty.address());

      assertThat(run.exitCode()).isEqualTo(1);
      assertThat(run.line("slots")).startsWith("FAILED").contains("0 of 0 free");
      assertThat(run.line("checkpoint folder"))
          .startsWith("not checked")
          .contains("no slot is free");
    }
  }

  @Test
  @Tag("full")
  void clusterThatTakesNoJarsSaysWhereElseToAsk() throws Exception {
    try (LocalFlink closed = cluster(1, false)) {
      CommandRun run = doctor(closed.address());

      assertThat(run.exitCode()).isEqualTo(1);
      assertThat(run.line("probe job")).startsWith("FAILED").contains("web.submit.enable");
      assertThat(run.line("brokers from flink")).startsWith("not checked");
    }
  }

  @Test
  void clusterThatIsNotThereFails() throws Exception {
    CommandRun run = doctor(URI.create("http://localhost:" + FreePort.find()));

    assertThat(run.exitCode()).isEqualTo(1);
    assertThat(run.line("flink"))
        .startsWith("FAILED")
        .contains("no server answers at http://localhost:", "--flink");
    assertThat(run.line("slots")).startsWith("not checked");
  }

  private static LocalFlink cluster(int taskManagers, boolean takesJars) throws Exception {
    return LocalFlink.start(
        LocalFlinkSettings.keptIn(directory)
            .withTaskManagers(taskManagers, 2)
            .withProperties(Map.of("web.submit.enable", Boolean.toString(takesJars))));
  }

  /** The JobManager takes its marker away when it puts the job aside, just after its end. */
  private static void awaitEmptyFolder() throws Exception {
    long deadline = System.nanoTime() + Duration.ofMinutes(2).toNanos();
    while (true) {
      try (Stream<Path> files = Files.list(checkpoints())) {
        List<Path> left = files.toList();
        if (left.isEmpty()) {
          return;
        }
        assertThat(System.nanoTime()).as("%s is still there", left).isLessThan(deadline);
      }
      Thread.sleep(50);
    }
  }

  private static Path checkpoints() {
    return directory.resolve("checkpoints");
  }

  private static CommandRun doctor(URI address, String... options) throws Exception {
    return CommandRun.of(
        Stream.of(
                Stream.of("doctor", "--flink=" + address, "--job-jar=" + jobJar()),
                Stream.of(federation()),
                Stream.of(options))
            .flatMap(words -> words)
            .toArray(String[]::new));
  }

  private static String[] federation() {
    return new String[] {
      "--set=federation=demo",
      "--set=kafka.bootstrap-servers=" + LocalBroker.shared().bootstrapServers()
    };
  }

  /** As the build has just made it. */
  private static Path jobJar() throws Exception {
    try (Stream<Path> files = Files.list(Path.of("../..", "job", "target"))) {
      return files
          .filter(file -> file.toString().endsWith("-cluster.jar"))
          .findFirst()
          .orElseThrow(() -> new AssertionError("module job is not packaged"));
    }
  }

  private static JsonNode get(String path) throws Exception {
    return new ObjectMapper().readTree(URI.create(rest + path).toURL().openStream());
  }
}
