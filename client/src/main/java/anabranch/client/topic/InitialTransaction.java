// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import static anabranch.client.topic.ConsumerActivity.patiently;

import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The transaction that writes a federation's first records. Brokers limit the length of every
 * transaction, so it asks for as much time as a very slow link needs, or else for what they allow.
 */
final class InitialTransaction {

  private static final Logger LOG = LoggerFactory.getLogger(InitialTransaction.class);

  /** Tried in this order, since only an administrator can read the brokers' maximum. */
  private static final List<Duration> TIMEOUTS =
      List.of(1_440, 240, 60, 15, 5, 1).stream().map(Duration::ofMinutes).toList();

  private static final Duration BROKER_DEFAULT = Duration.ofMinutes(15);
  private static final long SLOWEST_BYTES_PER_SECOND = 8_000;
  private static final Duration VISIBLE_PATIENCE = Duration.ofMinutes(1);

  private final KafkaConnection connection;
  private final Topics topics;
  private final ProducerActivity activity = new ProducerActivity(Uploader.PATIENCE);

  /** The position in {@link #TIMEOUTS}. */
  private int choice;

  /**
   * @param bytes about how much will be written
   */
  InitialTransaction(KafkaConnection connection, Topics topics, long bytes) {
    this.connection = connection;
    this.topics = topics;
    long seconds = Math.max(BROKER_DEFAULT.toSeconds(), bytes / SLOWEST_BYTES_PER_SECOND);
    while (TIMEOUTS.get(choice + 1).toSeconds() >= seconds) {
      choice++;
    }
  }

  /**
   * Commits what {@code writer} sends, and waits until readers see it. If the connection stalls,
   * the writer is called again for a new transaction. Any other publisher is fenced before.
   */
  <T> T run(Function<Uploader, T> writer) {
    while (true) {
      try (Uploader uploader = new Uploader(transactional(), activity)) {
        if (initialize(uploader.producer())) {
          return write(uploader, writer);
        }
      } catch (ProducerActivity.NoAnswerException e) {
        if (!e.isStalled()) {
          throw e;
        }
        LOG.warn("{}; starting again with a longer timeout", e.getMessage());
      }
    }
  }

  private KafkaConnection transactional() {
    Map<String, String> all = new HashMap<>(connection.properties());
    all.put(ProducerConfig.TRANSACTIONAL_ID_CONFIG, topics.initialTransaction());
    all.put(
        ProducerConfig.TRANSACTION_TIMEOUT_CONFIG, Long.toString(TIMEOUTS.get(choice).toMillis()));
    return new KafkaConnection(connection.bootstrapServers(), all);
  }

  /** Returns false if the brokers refuse the timeout, and a shorter one is left to try. */
  private boolean initialize(KafkaProducer<byte[], byte[]> producer) {
    try {
      request(producer, producer::initTransactions);
      return true;
    } catch (KafkaException e) {
      // The producer reports this error only as text.
      if (choice + 1 == TIMEOUTS.size()
          || !String.valueOf(e.getMessage())
              .contains(Errors.INVALID_TRANSACTION_TIMEOUT.message())) {
        throw e;
      }
      choice++;
      return false;
    }
  }

  private <T> T write(Uploader uploader, Function<Uploader, T> writer) {
    KafkaProducer<byte[], byte[]> producer = uploader.producer();
    Duration timeout = TIMEOUTS.get(choice);
    long began = System.nanoTime();
    T result;
    Map<TopicPartition, Long> last;
    producer.beginTransaction();
    try {
      result = writer.apply(uploader);
      last = uploader.flush();
      request(producer, producer::commitTransaction);
    } catch (KafkaException e) {
      if (System.nanoTime() - began < timeout.toNanos()) {
        throw e;
      }
      throw new KafkaException(
          ("the model was not published within the %d min that the brokers allow a transaction:"
                  + " publish it over a faster link, or raise their transaction.max.timeout.ms")
              .formatted(timeout.toMinutes()),
          e);
    }
    awaitVisible(last);
    return result;
  }

  private static void request(KafkaProducer<byte[], byte[]> producer, Runnable request) {
    patiently(
        producer,
        () -> {
          request.run();
          return null;
        });
  }

  /**
   * A broker answers the commit before it has written the marker to every partition. A job that is
   * submitted in that moment would find no model.
   */
  private void awaitVisible(Map<TopicPartition, Long> last) {
    long deadline = System.nanoTime() + VISIBLE_PATIENCE.toNanos();
    try (KafkaConsumer<byte[], byte[]> consumer = connection.openConsumer()) {
      consumer.assign(last.keySet());
      while (System.nanoTime() < deadline) {
        Map<TopicPartition, Long> readable =
            patiently(consumer, () -> consumer.endOffsets(last.keySet()));
        if (last.entrySet().stream().allMatch(e -> readable.get(e.getKey()) > e.getValue())) {
          return;
        }
      }
    }
  }
}
