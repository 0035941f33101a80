// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import java.nio.file.Path;
import java.util.List;
import java.util.Properties;

/** The configuration of a broker that is alone: its own controller, one replica of everything. */
final class BrokerProperties {

  static final int NODE_ID = 1;
  static final String CONTROLLER_LISTENER = "CONTROLLER";

  private static final String OVERRIDE = "anabranch.internal.broker.";

  private BrokerProperties() {}

  /** Lets a benchmark put the real {@code serve} behind emulated links, or turn its syncing off. */
  static Properties overrides(Properties system) {
    Properties found = new Properties();
    system.stringPropertyNames().stream()
        .filter(name -> name.startsWith(OVERRIDE))
        .forEach(name -> found.put(name.substring(OVERRIDE.length()), system.getProperty(name)));
    return found;
  }

  static Properties of(int port, int controllerPort, Path directory) {
    Properties p = new Properties();
    p.put("process.roles", "broker,controller");
    p.put("node.id", Integer.toString(NODE_ID));
    p.put("controller.quorum.voters", "%d@localhost:%d".formatted(NODE_ID, controllerPort));
    p.put("controller.listener.names", CONTROLLER_LISTENER);
    p.put(
        "listeners",
        "PLAINTEXT://localhost:%d,%s://localhost:%d"
            .formatted(port, CONTROLLER_LISTENER, controllerPort));
    p.put("advertised.listeners", "PLAINTEXT://localhost:" + port);
    // As text, it would be split at its commas.
    p.put("log.dirs", List.of(directory.toString()));

    // A misspelt topic is an error, not a topic with settings that nobody chose.
    p.put("auto.create.topics.enable", "false");

    p.put("default.replication.factor", "1");
    p.put("offsets.topic.replication.factor", "1");
    p.put("transaction.state.log.replication.factor", "1");
    p.put("transaction.state.log.min.isr", "1");
    p.put("share.coordinator.state.topic.replication.factor", "1");
    p.put("share.coordinator.state.topic.min.isr", "1");

    // 50 partitions each by default: files and start-up time that one machine has no use for.
    p.put("offsets.topic.num.partitions", "4");
    p.put("transaction.state.log.num.partitions", "1");
    p.put("share.coordinator.state.topic.num.partitions", "1");

    // The first member of a consumer group need not wait 3 s for others.
    p.put("group.initial.rebalance.delay.ms", "0");

    // How soon after its time a transaction that somebody has left open is ended: 10 s by default.
    p.put("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000");

    // What a segment's two indices take on disk until it is full: 10 MiB by default.
    p.put("log.index.size.max.bytes", Integer.toString(1 << 20));
    // Heap of the compaction thread: 128 MiB by default; 16 MiB hold 600,000 keys.
    p.put("log.cleaner.dedupe.buffer.size", Integer.toString(16 << 20));
    // How long the compaction thread sleeps when there is nothing to do: 15 s by default, in which
    // the rounds of a demonstration write many rings of versions.
    p.put("log.cleaner.backoff.ms", "1000");

    // A killed broker that comes back is let in when its old session has run out: 9 s by default.
    // With half of this a busy machine loses sessions of brokers that live.
    p.put("broker.session.timeout.ms", "6000");
    p.put("broker.heartbeat.interval.ms", "1000");

    // Left to the operating system: 100 KiB by default, which makes for many small writes and
    // reads.
    p.put("socket.send.buffer.bytes", "-1");
    p.put("socket.receive.buffer.bytes", "-1");

    // By default an idle controller syncs an empty record to disk twice a second, for lag metrics.
    p.put("metadata.max.idle.interval.ms", "0");
    p.put("num.network.threads", "2");
    p.put("num.io.threads", "4");
    return p;
  }
}
