// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.client.topic.KafkaConnection;
import anabranch.kafka.topics.Setting;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import anabranch.protocol.Internal;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * The server's side of the two topics of each member. Kafka's ACLs apply to whole topics, so shared
 * ones would show a site the runs of others and let it report in their name.
 */
@Internal
public final class Mailboxes implements AutoCloseable {
  static final byte[] KEY = "state".getBytes(StandardCharsets.UTF_8);

  static final Duration SILENCE = Outbox.HEARTBEAT.multipliedBy(4);
  private static final Duration OVERDUE = Outbox.HEARTBEAT.multipliedBy(3).dividedBy(2);
  private static final String MIB = Integer.toString(1 << 20);

  private record Received(Outbox report, long at) {}

  private final RunNames names;
  private final KafkaConnection connection;
  private final TopicSetup setup;
  private final int replicas;
  private final KafkaConsumer<byte[], byte[]> consumer;
  private final KafkaProducer<byte[], byte[]> producer;
  private final Map<TopicPartition, String> members = new HashMap<>();
  private final Map<String, Received> received = new ConcurrentHashMap<>();
  private final Map<TopicPartition, Long> endsAtOpening = new HashMap<>();
  private final Map<String, Instant> seen = new HashMap<>();
  private final Set<String> addressed = new HashSet<>();
  private final Set<String> greeted = new HashSet<>();
  private final Map<String, Inbox> sent = new HashMap<>();
  private final Map<String, SiteProcesses> processes = new HashMap<>();

  /** The census that each inbox is known to have. */
  private final Map<String, SiteProcesses.Census> announced = new HashMap<>();

  Mailboxes(RunNames names, KafkaConnection connection, TopicSetup setup, int replicas) {
    this.names = names;
    this.connection = connection;
    this.setup = setup;
    this.replicas = replicas;
    this.consumer = connection.openConsumer();
    this.producer = connection.openProducer();
  }

  /** Those whose inboxes the manager keeps current. */
  public Collection<String> members() {
    return addressed;
  }

  /** Those, and the sites of which it only reads reports. */
  public Collection<String> followed() {
    return members.values();
  }

  /** Prepares to write the inboxes of these members. */
  public void open(Collection<String> wanted) {
    connect(wanted);
    addressed.addAll(wanted);
  }

  /**
   * Follows sites that may have no runs. A site reports once it has an inbox, so an empty one is
   * written if there is none. Replacing one would discard the runs that this manager has ignored.
   */
  public void follow(Collection<String> sites) throws IOException {
    connect(sites);
    for (String site : sites) {
      if (!addressed.contains(site) && !greeted.contains(site)) {
        TopicPartition inbox = new TopicPartition(names.inbox(site), 0);
        if (consumer.endOffsets(List.of(inbox)).get(inbox) == 0) {
          send(site, Inbox.empty());
        }
        greeted.add(site);
      }
    }
  }

  /** Creates the topics of new members, and follows their reports from the newest on. */
  private void connect(Collection<String> wanted) {
    Set<String> known = new HashSet<>(members.values());
    Map<TopicPartition, String> added = new HashMap<>();
    wanted.stream()
        .filter(member -> !known.contains(member))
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
    endsAtOpening.putAll(ends);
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

  public static TopicSettings compacted(String name, int replicas) {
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

  public void poll(Duration patience) {
    if (members.isEmpty()) {
      return;
    }
    consumer.poll(patience).forEach(this::take);
  }

  private void take(ConsumerRecord<byte[], byte[]> record) {
    TopicPartition partition = new TopicPartition(record.topic(), record.partition());
    String member = members.get(partition);
    Outbox report;
    try {
      report = Documents.decode(partition, record.value(), Outbox.class);
    } catch (IOException e) {
      // One member's invalid report must not hold up the others.
      report = Outbox.EMPTY;
    }
    if (report.process() != null) {
      announced.putIfAbsent(member, report.process().seen());
    }
    if (processesOf(member).take(report.process(), System.nanoTime())) {
      // A record's timestamp is from the site's clock, so it is only used for an old report.
      long now = System.currentTimeMillis();
      boolean isOld = record.offset() < endsAtOpening.get(partition);
      seen.put(member, Instant.ofEpochMilli(isOld ? Math.min(record.timestamp(), now) : now));
      // After a restart, an old report counts as new. That gives its site time to reconnect.
      received.put(member, new Received(report.after(report(member)), System.nanoTime()));
    }
  }

  private SiteProcesses processesOf(String member) {
    return processes.computeIfAbsent(member, name -> new SiteProcesses());
  }

  boolean runsTwice(String member) {
    return processesOf(member).runsTwice();
  }

  /** Tells the sites which of their processes are heard, whether or not they have runs. */
  void announceProcesses() throws IOException {
    for (String site : followed()) {
      SiteProcesses.Census census = processesOf(site).census();
      if (census != null && !census.equals(announced.get(site))) {
        send(site, sent.containsKey(site) ? sent.get(site) : storedInbox(site));
      }
    }
  }

  /** As an earlier manager has left it. */
  private Inbox storedInbox(String member) throws IOException {
    TopicPartition inbox = new TopicPartition(names.inbox(member), 0);
    try (KafkaConsumer<byte[], byte[]> reader = connection.openConsumer()) {
      long end = reader.endOffsets(List.of(inbox)).get(inbox);
      if (end == 0) {
        return Inbox.empty();
      }
      reader.assign(List.of(inbox));
      reader.seek(inbox, end - 1);
      var records = reader.poll(OVERDUE).records(inbox);
      if (records.isEmpty()) {
        throw new IOException("cannot read " + inbox.topic());
      }
      return Documents.decode(inbox, records.get(0).value(), Inbox.class);
    }
  }

  /** Any thread may call this. */
  public Outbox report(String member) {
    return received.containsKey(member) ? received.get(member).report() : Outbox.EMPTY;
  }

  /** The member's newest report with its time; empty if it has none. */
  public Optional<SiteList.Heard> heard(String member) {
    return Optional.ofNullable(seen.get(member))
        .map(at -> new SiteList.Heard(report(member), at, runsTwice(member)));
  }

  boolean isOnline(String member) {
    return received.containsKey(member)
        && System.nanoTime() - received.get(member).at() < SILENCE.toNanos();
  }

  boolean isOverdue(String member) {
    return received.containsKey(member)
        && System.nanoTime() - received.get(member).at() > OVERDUE.toNanos();
  }

  /** Writes a member's inbox if it has changed, and returns whether it has. */
  public boolean send(String member, Inbox content) throws IOException {
    Inbox inbox = content.with(processesOf(member).census());
    boolean changed = !inbox.equals(sent.get(member));
    if (changed) {
      write(names.inbox(member), KEY, Documents.encode(inbox).getBytes(StandardCharsets.UTF_8));
      sent.put(member, inbox);
      announced.put(member, inbox.processes());
    }
    return changed;
  }

  /** A new topic has a leader a moment before it takes records, and the producer would warn. */
  void awaitWritable(String topic) {
    consumer.endOffsets(List.of(new TopicPartition(topic, 0)));
  }

  /** Returns once the cluster has the record. */
  public void write(String topic, byte[] key, byte[] value) throws IOException {
    write(producer, topic, key, value);
  }

  public static void write(
      KafkaProducer<byte[], byte[]> producer, String topic, byte[] key, byte[] value)
      throws IOException {
    write(producer, new ProducerRecord<>(topic, key, value));
  }

  public static void write(
      KafkaProducer<byte[], byte[]> producer, ProducerRecord<byte[], byte[]> record)
      throws IOException {
    String topic = record.topic();
    try {
      producer.send(record).get();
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
