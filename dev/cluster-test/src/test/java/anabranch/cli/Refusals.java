// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.RejectedRecord;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;

/** Makes attempts and finds out why each was refused: by the broker, or on the rejected topic. */
final class Refusals implements AutoCloseable {

  private static final Duration PATIENCE = Duration.ofSeconds(60);
  private static final Duration POLL = Duration.ofMillis(100);
  private static final int AT_ONCE = 8;

  private final KafkaConsumer<byte[], byte[]> rejected;

  /** By the places of the records. */
  private final Map<String, String> reasons = new HashMap<>();

  /**
   * @param connection of somebody who may read the rejected topic
   */
  Refusals(KafkaConnection connection, Topics topics) {
    rejected = connection.openConsumer();
    rejected.assign(List.of(new TopicPartition(topics.rejected(), 0)));
  }

  /** Makes the attempts one after the other and returns the reasons why each was refused. */
  Map<Attempt, String> inOrder(List<Attempt> attempts) {
    Map<Attempt, String> outcomes = new LinkedHashMap<>();
    attempts.forEach(attempt -> outcomes.put(attempt, outcome(attempt)));
    return explain(outcomes);
  }

  /** The same, several at a time. */
  Map<Attempt, String> atOnce(List<Attempt> attempts) throws Exception {
    ExecutorService threads = Executors.newFixedThreadPool(AT_ONCE);
    try {
      Map<Attempt, Future<String>> running = new LinkedHashMap<>();
      attempts.forEach(attempt -> running.put(attempt, threads.submit(() -> outcome(attempt))));
      Map<Attempt, String> outcomes = new LinkedHashMap<>();
      for (Map.Entry<Attempt, Future<String>> attempt : running.entrySet()) {
        outcomes.put(attempt.getKey(), attempt.getValue().get());
      }
      return explain(outcomes);
    } finally {
      threads.shutdownNow();
    }
  }

  /** The broker's error, or the place of a record that it took. */
  private static String outcome(Attempt attempt) {
    try {
      RecordMetadata taken = attempt.deed().dare();
      return taken == null
          ? "nobody refused it"
          : place(taken.topic(), taken.partition(), taken.offset());
    } catch (Exception e) {
      return error(e);
    }
  }

  /** Kafka's clients wrap what a broker answers. */
  private static String error(Throwable thrown) {
    Throwable cause = thrown;
    while (cause.getCause() != null
        && (cause instanceof ExecutionException || !(cause instanceof ApiException))) {
      cause = cause.getCause();
    }
    return cause.getClass().getSimpleName();
  }

  private static String place(String topic, int partition, long offset) {
    return "%s-%d@%d was taken".formatted(topic, partition, offset);
  }

  /** Puts the job's reasons in the places of records, as soon as they are there. */
  private Map<Attempt, String> explain(Map<Attempt, String> outcomes) {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (!reasons.keySet().containsAll(places(outcomes)) && System.nanoTime() < deadline) {
      for (ConsumerRecord<byte[], byte[]> record : rejected.poll(POLL)) {
        RejectedRecord note = JsonRecords.decodeRejectedRecord(record.value());
        reasons.put(
            place(note.recordTopic(), note.recordPartition(), note.recordOffset()), note.reason());
      }
    }
    outcomes.replaceAll((attempt, outcome) -> reasons.getOrDefault(outcome, outcome));
    return outcomes;
  }

  private static List<String> places(Map<Attempt, String> outcomes) {
    return outcomes.values().stream().filter(outcome -> outcome.endsWith(" was taken")).toList();
  }

  @Override
  public void close() {
    rejected.close();
  }
}
