// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import anabranch.client.topic.KafkaConnection;
import anabranch.kafka.topics.Setting;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * The server's side of the two topics of each member. Kafka's ACLs apply to whole topics, so shared
 * ones would show a site the runs of others and let it report in their name.
 */
final class Mailboxes implements AutoCloseable {
  static final byte[] KEY = "state".getBytes(StandardCharsets.UTF_8);

  private static final Duration SILENCE = Outbox.HEARTBEAT.multipliedBy(4);
  private static final String MIB = Integer.toString(1 << 20);

  private record Received(Outbox report, long at) {}

  private final RunNames names;
  private final TopicSetup setup;
  private final int replicas;
  private final KafkaConsumer<byte[], byte[]> consumer;
  private final KafkaProducer<byte[], byte[]> producer;
  private final Map<TopicPartition, String> members = new HashMap<>();
  private final Map<String, Received> received = new HashMap<>();
  private final Map<String, Inbox> sent = new HashMap<>();

  Mailboxes(RunNames names, KafkaConnection connection, TopicSetup setup, int replicas) {
    this.names = names;
    this.setup = setup;
    this.replicas = replicas;
    this.consumer = connection.openConsumer();
    this.producer = connection.openProducer();
  }

  Collection<String> members() {
    return members.values();
  }

  /** Creates the topics of new members, and follows their reports from the newest on. */
  void open(Collection<String> wanted) {
    Map<TopicPartition, String> added = new HashMap<>();
    wanted.stream()
        .filter(member -> !members.containsValue(member))
        .forEach(member -> added.put(new TopicPartition(names.outbox(member), 0), member));
    if (added.isEmpty()) {
      return;
    }
    setup.createMissing(
        added.values().stream()
            .flatMap(member -> Stream.of(compacted(names.inbox(member), replicas), outbox(member)))
            .toList());
    Map<TopicPartition, Long> ends = consumer.endOffsets(added.keySet());
    members.putAll(added);
    consumer.assign(members.keySet());
    ends.forEach((partition, end) -> consumer.seek(partition, Math.max(0, end - 1)));
    // Otherwise a restarted manager would first take every member for silent.
    for (int attempt = 0;
        attempt < 50
            && ends.keySet().stream().anyMatch(each -> consumer.position(each) < ends.get(each));
        attempt++) {
      poll(Duration.ofMillis(100));
    }
  }

  static TopicSettings compacted(String name, int replicas) {
    return new TopicSettings(
        null,
        name,
        1,
        replicas,
        List.of(
            new Setting("cleanup.policy", "compact", "the newest record never expires"),
            new Setting("segment.bytes", MIB, "the active log segment is never compacted", false)));
  }

  private TopicSettings outbox(String member) {
    return new TopicSettings(
        null,
        names.outbox(member),
        1,
        replicas,
        List.of(
            new Setting(
                "cleanup.policy", "delete", "compaction would keep every key that a site invents"),
            new Setting("segment.bytes", MIB, "only whole segments are deleted", false),
            new Setting("retention.bytes", MIB, "only the newest report is needed", false),
            new Setting(
                "compression.type", "uncompressed", "bounds a record's size in memory", false)));
  }

  void poll(Duration patience) {
    if (members.isEmpty()) {
      return;
    }
    var records = consumer.poll(patience);
    for (TopicPartition partition : records.partitions()) {
      var all = records.records(partition);
      Outbox report;
      try {
        report = Documents.decode(partition, all.get(all.size() - 1).value(), Outbox.class);
      } catch (IOException e) {
        // One member's invalid report must not hold up the others.
        report = Outbox.EMPTY;
      }
      // After a restart, an old report counts as new. That gives its site time to reconnect.
      received.put(members.get(partition), new Received(report, System.nanoTime()));
    }
  }

  Outbox report(String member) {
    return received.containsKey(member) ? received.get(member).report() : Outbox.EMPTY;
  }

  boolean isOnline(String member) {
    return received.containsKey(member)
        && System.nanoTime() - received.get(member).at() < SILENCE.toNanos();
  }

  /** Writes a member's inbox if it has changed, and returns whether it has. */
  boolean send(String member, Inbox inbox) throws IOException {
    boolean changed = !inbox.equals(sent.get(member));
    if (changed) {
      write(names.inbox(member), KEY, Documents.encode(inbox).getBytes(StandardCharsets.UTF_8));
      sent.put(member, inbox);
    }
    return changed;
  }

  /** A new topic has a leader a moment before it takes records, and the producer would warn. */
  void awaitWritable(String topic) {
    consumer.endOffsets(List.of(new TopicPartition(topic, 0)));
  }

  /** Returns once the cluster has the record. */
  void write(String topic, byte[] key, byte[] value) throws IOException {
    try {
      producer.send(new ProducerRecord<>(topic, key, value)).get();
    } catch (ExecutionException e) {
      throw new IOException(
          "cannot write to %s: %s".formatted(topic, e.getCause().getMessage()), e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while writing to " + topic, e);
    }
  }

  @Override
  public void close() {
    producer.close(Duration.ZERO);
    consumer.close();
  }
}
