// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ModelKey;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/**
 * Publishes version 0 of a federation's model: manifest, segments and the first announcement, in
 * one transaction, so there is all of it or nothing.
 */
public final class ModelInitializer {

  // A minute is what Kafka gives, and fifteen are what an untouched broker allows.
  private static final long SHORTEST_TRANSACTION_SECONDS = 60;
  private static final long LONGEST_TRANSACTION_SECONDS = 900;

  // Half of the producer's buffer: it waits for room no longer than for a cluster that is away.
  private static final long MOST_UNDER_WAY = 16L << 20;

  private static final Duration VISIBLE_PATIENCE = Duration.ofSeconds(15);

  private final KafkaConnection connection;
  private final Topics topics;

  /** Bytes that the producer may still have. */
  private long underWay;

  public ModelInitializer(KafkaConnection connection, Topics topics) {
    this.connection = connection;
    this.topics = topics;
  }

  /**
   * @param weights one flat vector a block, in the manifest's order
   * @return the announcement: incarnation 0, sequence 0, running, no plan
   * @throws ModelExistsException if there is an announcement already
   * @throws IllegalArgumentException if the vectors do not fit the manifest or are not finite
   * @throws KafkaException if the cluster cannot be reached or refuses; nothing was published,
   *     unless it is the look whether readers can see it that fails
   */
  public Announcement publish(ModelManifest manifest, List<float[]> weights) {
    return publish(manifest, weights, ModelKey.NONE);
  }

  /** The same under a key, of which the manifest {@linkplain ModelKey#manifest knows}. */
  public Announcement publish(ModelManifest manifest, List<float[]> weights, ModelKey key) {
    InitialModel.requireSound(manifest, weights);
    Map<String, String> transactional =
        Map.of(
            ProducerConfig.TRANSACTIONAL_ID_CONFIG,
            topics.initialTransaction(),
            ProducerConfig.TRANSACTION_TIMEOUT_CONFIG,
            Long.toString(
                1_000
                    * (key == ModelKey.NONE
                        ? transactionSeconds(weights)
                        : LONGEST_TRANSACTION_SECONDS)));
    try (KafkaProducer<byte[], byte[]> producer = connection.openProducer(transactional)) {
      // Fences whoever does the same at the same time, so looking first is safe.
      producer.initTransactions();
      requireNoModel();
      Map<TopicPartition, Long> last = new ConcurrentHashMap<>();
      Announcement announcement;
      producer.beginTransaction();
      try {
        int partitions = producer.partitionsFor(topics.model()).size();
        announcement =
            InitialModel.write(
                topics,
                partitions,
                manifest,
                weights,
                key,
                System.currentTimeMillis(),
                record -> send(record, producer, last));
        producer.commitTransaction();
      } catch (KafkaException | IllegalArgumentException e) {
        producer.abortTransaction();
        throw e;
      }
      awaitVisible(last);
      return announcement;
    }
  }

  /**
   * Writes the manifest of the federation's model again, where the model's topic was made anew. The
   * values are with the job, which publishes them when it goes on from its state with {@code
   * --rewind}.
   *
   * @return whether it was missing; it is not written if it is there, or if the model is another
   */
  public boolean restoreManifest(ModelManifest manifest) {
    ProducerRecord<byte[], byte[]> record =
        InitialModel.manifest(topics, manifest, System.currentTimeMillis());
    if (!newestManifest().equals(Optional.of(InitialModel.digest(record))) || hasManifest()) {
      return false;
    }
    // Without the header, its new timestamp would make this look like a new federation.
    record.headers().add(RunStart.RESTORED, new byte[0]);
    try (KafkaProducer<byte[], byte[]> producer = connection.openProducer()) {
      producer.send(record);
    }
    return true;
  }

  private Optional<Digest> newestManifest() {
    try (AnnouncementReader reader = new AnnouncementReader(connection, topics)) {
      return reader.poll(Duration.ZERO).stream().map(Announcement::manifest).findFirst();
    }
  }

  private boolean hasManifest() {
    try (GlobalModelReader reader = GlobalModelReader.ofAllBlocks(connection, topics)) {
      return reader.newestManifest(Duration.ZERO).isPresent();
    } catch (ModelIncompleteException e) {
      return false;
    }
  }

  /** Enough for a large model on a line of some Mbit/s: a second for each megabyte. */
  private static long transactionSeconds(List<float[]> weights) {
    long megabytes = weights.stream().mapToLong(vector -> vector.length).sum() * Float.BYTES >> 20;
    return Math.max(SHORTEST_TRANSACTION_SECONDS, Math.min(LONGEST_TRANSACTION_SECONDS, megabytes));
  }

  private void send(
      ProducerRecord<byte[], byte[]> record,
      KafkaProducer<byte[], byte[]> producer,
      Map<TopicPartition, Long> last) {
    underWay += record.value().length;
    if (underWay > MOST_UNDER_WAY) {
      producer.flush();
      underWay = record.value().length;
    }
    producer.send(record, noting(last));
  }

  private static Callback noting(Map<TopicPartition, Long> last) {
    return (written, failure) -> {
      if (failure == null) {
        TopicPartition partition = new TopicPartition(written.topic(), written.partition());
        last.merge(partition, written.offset(), Math::max);
      }
    };
  }

  /**
   * A broker answers the commit before it has written the commit's marker to every partition; a job
   * that is submitted in that moment would find no model.
   *
   * @param last offset of the last record in each partition
   */
  private void awaitVisible(Map<TopicPartition, Long> last) {
    long deadline = System.nanoTime() + VISIBLE_PATIENCE.toNanos();
    try (KafkaConsumer<byte[], byte[]> consumer = connection.openConsumer()) {
      consumer.assign(last.keySet());
      while (System.nanoTime() < deadline) {
        Map<TopicPartition, Long> readable = consumer.endOffsets(last.keySet());
        if (last.entrySet().stream().allMatch(e -> readable.get(e.getKey()) > e.getValue())) {
          return;
        }
      }
    }
  }

  private void requireNoModel() {
    try (AnnouncementReader reader = new AnnouncementReader(connection, topics)) {
      List<Announcement> newest = reader.poll(Duration.ZERO);
      if (!newest.isEmpty()) {
        throw new ModelExistsException(
            "federation '%s' has a model already (version %d, announcement %d): submit the job to"
                    .formatted(
                        topics.federation(), newest.get(0).modelVersion(), newest.get(0).sequence())
                + " resume it, choose another name for a new one, or delete its topics first");
      }
    }
  }
}
