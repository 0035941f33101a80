// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import anabranch.job.config.FederationConfigLoader;
import anabranch.job.testkit.Await;
import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Digest;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/** The job in application mode with ZooKeeper high availability, on separate processes. */
@Tag("endurance")
@EnabledIfSystemProperty(named = "endurance", matches = "true")
@DisabledIfSystemProperty(named = "flink.home", matches = ".+")
@Tag("slow")
class ApplicationClusterITCase {

  private static final Duration PATIENCE = Duration.ofMinutes(3);
  private static final String WAITING = "Waiting for Kafka";
  private static final Pattern RESTORED =
      Pattern.compile("Restoring job (\\w+) from Checkpoint .* located at (s3a://\\S+/chk-\\d+)");

  /** Keeps the AWS SDK from asking an instance metadata service for a region or credentials. */
  private static final Map<String, String> NO_CLOUD =
      Map.of("AWS_EC2_METADATA_DISABLED", "true", "AWS_REGION", "us-east-1");

  @TempDir Path directory;

  @Test
  void jobManagerRestartsFromS3WhileKafkaIsDownAndReachesTheSameModel() throws Exception {
    assumeTrue(LocalS3.isInstalled(), "needs SeaweedFS: put 'weed' on the PATH");
    Chronicle chronicle = Chronicle.begin("application-cluster");
    Map<String, String> settings = documentedS3Settings();
    LocalBrokerSettings kept =
        LocalBrokerSettings.keptIn(directory.resolve("kafka")).withPort(FreePort.find());
    LocalBroker broker = LocalBroker.start(kept);
    try (LocalS3 s3 = startS3(settings);
        EncodedFederation federation =
            EncodedFederation.beginUndisturbed("restarted", directory, broker.bootstrapServers())) {
      settings.put("scheduler-mode", "reactive");
      settings.put("taskmanager.numberOfTaskSlots", "3");
      List<Digest> expected = uninterruptedRun(broker.bootstrapServers());
      chronicle.note("uninterrupted: " + expected);
      try (FlinkCluster cluster =
          FlinkCluster.application(
              directory.resolve("flink"), settings, NO_CLOUD, federation.arguments())) {
        cluster.startTaskManager();
        federation.awaitRounds(3);
        federation.holdClient(1);
        long before = federation.awaitRounds(3).modelVersion();
        assertThat(before).isLessThan(EncodedFederation.ROUNDS - 2);

        cluster.killJobManager();
        broker.close();
        chronicle.note("JobManager killed and Kafka stopped at model version " + before);
        cluster.startJobManager();
        ChildProcess jobManager = cluster.jobManager();
        Await.until(jobManager::lastOutput, PATIENCE, () -> jobManager.output().contains(WAITING));
        chronicle.note("the new JobManager waits for Kafka");
        broker = LocalBroker.start(kept);
        chronicle.note("Kafka is back");
        federation.releaseClient(1);
        Announcement end = federation.awaitEnd();
        chronicle.note("finished: " + digests(end));

        assertThat(digests(end)).isEqualTo(expected);
        assertThat(end.incarnation()).as("continued from state").isEqualTo(1);
        assertThat(jobManager.isAlive()).isTrue();
        Matcher restored = RESTORED.matcher(jobManager.output());
        assertThat(restored.find()).as("a restore from S3").isTrue();
        chronicle.note("restored from " + restored.group(2));
        String job = restored.group(1);
        Await.until(
            "the latest checkpoint is in the bucket",
            PATIENCE,
            () -> s3.has(URI.create(cluster.rest().latestCheckpoint(job) + "/_metadata")));
        assertThat(cluster.rest().parallelism(job))
            .containsEntry("aggregate blocks", 3)
            .containsEntry("request checkpoints -> publish: Writer -> publish: Committer", 1);
      }
    } finally {
      broker.close();
    }
  }

  @Test
  void savepointOnS3ContinuesOnAnotherClusterToTheSameModel() throws Exception {
    assumeTrue(LocalS3.isInstalled(), "needs SeaweedFS: put 'weed' on the PATH");
    Map<String, String> settings = documentedS3Settings();
    // As with a large model, the state is in files beside _metadata.
    settings.put("execution.checkpointing.data-inline-threshold", "0");
    try (LocalBroker broker = LocalBroker.start();
        LocalS3 s3 = startS3(settings);
        EncodedFederation federation =
            EncodedFederation.beginUndisturbed("saved", directory, broker.bootstrapServers())) {
      String savepoint;
      try (FlinkCluster session =
          FlinkCluster.start(directory.resolve("first"), 1, settings, List.of(), NO_CLOUD)) {
        session.awaitTaskManagers();
        String job = session.run(List.of(), federation.arguments());
        federation.awaitRounds(3);
        federation.holdClient(1);
        assertThat(federation.awaitRounds(3).modelVersion())
            .isLessThan(EncodedFederation.ROUNDS - 2);
        savepoint = session.stop(job);
      }
      assertThat(s3.has(URI.create(savepoint + "/_metadata"))).as(savepoint).isTrue();

      settings.put("execution.state-recovery.path", savepoint);
      settings.put("high-availability.cluster-id", "second");
      try (FlinkCluster cluster =
          FlinkCluster.application(
              directory.resolve("second"), settings, NO_CLOUD, federation.arguments())) {
        cluster.startTaskManager();
        cluster.rest().awaitRunning(cluster.rest().awaitOnlyJob());
        federation.releaseClient(1);
        Announcement end = federation.awaitEnd();

        assertThat(cluster.jobManager().output()).contains("from savepoint " + savepoint);
        assertThat(end.incarnation()).as("continued from state").isEqualTo(1);
        assertThat(digests(end)).isEqualTo(uninterruptedRun(broker.bootstrapServers()));
      }
    }
  }

  @Test
  void doctorRefusesThePluginThatTakesFoldersForFiles() throws Exception {
    assumeTrue(LocalS3.isInstalled(), "needs SeaweedFS: put 'weed' on the PATH");
    Map<String, String> settings = documentedS3Settings();
    try (LocalBroker broker = LocalBroker.start();
        LocalS3 s3 = startS3(settings);
        EncodedFederation federation =
            EncodedFederation.prepare("probed", directory, broker.bootstrapServers(), Map.of());
        FlinkCluster cluster =
            FlinkCluster.start(directory.resolve("flink"), 1, settings, List.of(), NO_CLOUD)) {
      List<String> arguments = new ArrayList<>(federation.arguments());
      assertThat(OperatorCommand.doctor(directory, cluster, arguments).line("checkpoint folder"))
          .as(s3.endpoint())
          .startsWith("ok");

      String presto = settings.get("execution.checkpointing.dir").replace("s3a:", "s3p:");
      arguments.add("--set=checkpoint.dir=" + presto);
      assertThat(OperatorCommand.doctor(directory, cluster, arguments).line("checkpoint folder"))
          .startsWith("FAILED")
          .contains("takes folders in " + presto + " for files", "flink-s3-fs-hadoop");
    }
  }

  @Test
  void firstSubmissionToAnAddressWithoutKafkaFails() throws Exception {
    try (ServerSocket notKafka = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String address = "127.0.0.1:" + notKafka.getLocalPort();
      List<String> arguments =
          PreparedFederation.arguments(Map.of("kafka.bootstrap-servers", address));
      try (FlinkCluster cluster =
          FlinkCluster.application(directory, Map.of(), NO_CLOUD, arguments)) {
        ChildProcess jobManager = cluster.jobManager();
        Await.until(jobManager::lastOutput, PATIENCE, () -> !jobManager.isAlive());

        assertThat(jobManager.output())
            .contains("cannot read the topics of federation 'fashion' on " + address)
            .contains("Check kafka.bootstrap-servers")
            .doesNotContain(WAITING);
      }
    }
  }

  /** Starts a server with the bucket and key of these settings, and points them to it. */
  private LocalS3 startS3(Map<String, String> settings) throws Exception {
    LocalS3 s3 =
        new LocalS3(
            directory.resolve("s3"),
            URI.create(settings.get("execution.checkpointing.dir")).getHost(),
            settings.get("s3.access-key"),
            settings.get("s3.secret-key"));
    settings.put("s3.endpoint", s3.endpoint());
    settings.put("security.delegation.tokens.enabled", "false");
    return s3;
  }

  /** The indented block of the section "Checkpoints on S3". */
  private static Map<String, String> documentedS3Settings() throws Exception {
    Map<String, String> settings = new HashMap<>();
    Files.readAllLines(Repository.ROOT.resolve("deploy/README.md")).stream()
        .filter(line -> line.startsWith("    s3.") || line.matches(" {4}\\S+: s3a://\\S+"))
        .map(line -> line.strip().split(": "))
        .forEach(setting -> settings.put(setting[0], setting[1]));
    settings.put("env.java.home", System.getProperty("flink.java.home"));
    return settings;
  }

  /** The same federation in this JVM, with checkpoints on disk and one subtask. */
  private List<Digest> uninterruptedRun(String brokers) throws Exception {
    try (EncodedFederation calm = EncodedFederation.beginUndisturbed("calm", directory, brokers)) {
      List<String> settings =
          calm.arguments().stream()
              .filter(argument -> argument.startsWith("--set="))
              .map(argument -> argument.substring("--set=".length()))
              .toList();
      Path file = Repository.ROOT.resolve(Repository.FEDERATION);
      try (LocalFederation job =
          LocalFederation.of(unused -> FederationConfigLoader.load(file, settings))
              .on(brokers)
              .start()) {
        Announcement end = calm.awaitEnd();
        assertThat(job.restarts()).isZero();
        return digests(end);
      }
    }
  }

  private static List<Digest> digests(Announcement announcement) {
    return announcement.blocks().stream().map(BlockVersion::digest).toList();
  }
}
