// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.FlinkPaths;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.broker.BrokerLogs;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.kafka.topics.TopicSettings;
import anabranch.protocol.Topics;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.apache.flink.util.FileUtils;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;

/** The broker and the Flink cluster on which simulations run one after the other. */
final class SimulationCluster implements AutoCloseable {

  /** By default the files of a deleted topic stay for a minute. */
  private static final Map<String, String> PROMPT_DELETION =
      Map.of("log.segment.delete.delay.ms", "2000", "log.initial.task.delay.ms", "2000");

  private final FutureTask<LocalFlink> flink =
      new FutureTask<>(() -> LocalFlink.start(LocalFlinkSettings.temporary()));
  private LocalBroker broker;
  private Admin admin;
  private LogCleanup cleanup;

  /**
   * Creates a federation's topics and starts its unmasking servers. The first call starts the
   * broker, and Flink in the background.
   */
  LocalFederation prepare(LocalFederation.Builder how) throws ConfigException {
    if (broker == null) {
      Thread starting = new Thread(flink, "start-flink-early");
      starting.setDaemon(true);
      starting.start();
      broker = LocalBroker.start(LocalBrokerSettings.temporary().withProperties(PROMPT_DELETION));
      admin =
          Admin.create(
              Map.of(AdminClientConfig.BOOTSTRAP_SERVERS_CONFIG, broker.bootstrapServers()));
    }
    LocalFederation federation = how.withoutModel().on(broker.bootstrapServers()).prepare();
    FederationConfig config = federation.config();
    if (!config.kafka().topics().keepUpdates()) {
      cleanup = LogCleanup.start(new BrokerLogs(broker), config, federation.connection());
    }
    return federation;
  }

  /**
   * A topic exists a moment before the broker leads it, and a client would take that for an outage.
   */
  void awaitLeaders(FederationConfig config, Topics names)
      throws InterruptedException, ExecutionException {
    Map<TopicPartition, OffsetSpec> ends = new HashMap<>();
    for (TopicSettings topic : ConfiguredTopics.of(config, names, 1)) {
      for (int partition = 0; partition < topic.partitions(); partition++) {
        ends.put(new TopicPartition(topic.name(), partition), OffsetSpec.latest());
      }
    }
    admin.listOffsets(ends).all().get();
  }

  /**
   * Waits for Flink, and starts the job of a prepared federation. Closing the result cancels it.
   */
  LocalFederation submit(FederationConfig config) throws Exception {
    return LocalFederation.of(servers -> config).on(broker.bootstrapServers()).on(flink()).start();
  }

  private LocalFlink flink() throws Exception {
    try {
      return flink.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof Exception cause ? cause : e;
    }
  }

  /** Deletes the topics and checkpoints of a federation that was closed. */
  void clear() throws Exception {
    stopCleanup();
    admin.deleteTopics(admin.listTopics().names().get()).all().get();
    FileUtils.deleteDirectoryQuietly(FlinkPaths.toLocal(flink().checkpoints()).toFile());
  }

  private void stopCleanup() {
    if (cleanup != null) {
      cleanup.close();
      cleanup = null;
    }
  }

  @Override
  public void close() throws IOException {
    if (broker == null) {
      return;
    }
    stopCleanup();
    admin.close(Duration.ZERO);
    try {
      flink().close();
    } catch (Exception e) {
      throw new IOException("the Flink cluster did not start: " + JobFailures.reason(e), e);
    } finally {
      broker.close();
    }
  }
}
