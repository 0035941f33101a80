// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.page;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.RoundReportReader;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.model.ModelManifest;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.InterruptException;

/** What the page shows, as it is read from Kafka. Safe for several threads. */
final class FederationView implements Runnable {

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Duration POLL = Duration.ofMillis(250);
  private static final Duration PAUSE = Duration.ofSeconds(2);
  private static final int MOST_ROUNDS = 2_000;
  private static final int MOST_CLIENTS = 200;

  private final KafkaConnection connection;
  private final Topics topics;
  private final NavigableMap<Long, RawValue> rounds = new ConcurrentSkipListMap<>();
  private final Map<String, Long> samples = new ConcurrentSkipListMap<>();
  private final Map<String, Object> fields = new ConcurrentHashMap<>();

  FederationView(KafkaConnection connection, Topics topics) {
    this.connection = connection;
    this.topics = topics;
    fields.put("federation", topics.federation());
    fields.put("clients", samples);
  }

  /** Follows the topics until it is interrupted. */
  @Override
  public void run() {
    try {
      while (true) {
        try {
          follow();
        } catch (InterruptException e) {
          throw e;
        } catch (RuntimeException e) {
          // Whatever it is, the page says it and stays.
          put("trouble", String.valueOf(e.getMessage()));
          Thread.sleep(PAUSE.toMillis());
        }
      }
    } catch (InterruptedException | InterruptException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void follow() throws InterruptedException {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics);
        RoundReportReader reports = new RoundReportReader(connection, topics);
        ModelCache model = new ModelCache(connection, topics);
        KafkaConsumer<byte[], byte[]> clients = connection.openConsumer()) {
      try {
        CompactedTopic.begin(clients, topics.clients());
        fields.remove("trouble");
        while (true) {
          plans.poll(POLL).forEach(news -> take(news, model.manifest(news)));
          reports.poll(Duration.ZERO).forEach(this::take);
          clients.poll(Duration.ZERO).forEach(this::take);
        }
      } catch (InterruptException e) {
        // It leaves the thread interrupted, and nothing can be closed cleanly so.
        Thread.interrupted();
        throw new InterruptedException(e.getMessage());
      }
    }
  }

  void take(Announcement news, ModelManifest manifest) {
    Plan plan = news.plan();
    put(
        "blocks",
        manifest.blocks().stream()
            .map(block -> Map.of("name", block.name(), "size", block.size()))
            .toList());
    put(
        "now",
        Map.of(
            "state",
            news.state(),
            "reason",
            news.stateReason(),
            "version",
            news.modelVersion(),
            "plan",
            plan == null
                ? Map.of()
                : Map.of(
                    "round",
                    plan.round(),
                    "cohort",
                    plan.cohort(),
                    "trained",
                    plan.assignment().trainBlocks(),
                    "stage",
                    plan.assignment().stage(),
                    "lambda",
                    plan.assignment().lambda(),
                    "gamma",
                    plan.assignment().gamma())));
  }

  void take(RoundReport report) {
    try {
      ObjectNode read = (ObjectNode) JSON.readTree(JsonRecords.encode(report));
      read.put("advice", report.outcome().advice())
          .put("counted", report.contributions().size())
          .put("drawn", report.cohort().clientIds().size());
      if (report.cohort().clientIds().size() > MOST_CLIENTS) {
        read.putArray("contributions");
        read.withObject("/cohort").putArray("clientIds");
      }
      rounds.put(report.round(), new RawValue(read.toString()));
      rounds.headMap(report.round() - MOST_ROUNDS).clear();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void take(ConsumerRecord<byte[], byte[]> record) {
    String client = record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
    try {
      ClientCheckIn checkIn =
          record.value() == null ? null : Records.decodeClientCheckIn(record.value());
      if (checkIn == null || checkIn.status() != ClientCheckIn.Status.READY) {
        samples.remove(client);
      } else if (samples.size() < MOST_CLIENTS && client.equals(checkIn.clientId())) {
        samples.put(checkIn.clientId(), checkIn.samples());
      }
    } catch (MalformedUpdateException e) {
      // The job tells of it on the rejected topic.
    }
  }

  void put(String field, Object value) {
    fields.put(field, value);
  }

  /** All fields, and the rounds behind one. It may stand inside an element {@code script}. */
  String json(long behind) throws IOException {
    Map<String, Object> all = new HashMap<>(fields);
    all.put("rounds", List.copyOf(rounds.tailMap(behind, false).values()));
    return JSON.writeValueAsString(all).replace("<", "\\u003c");
  }
}
