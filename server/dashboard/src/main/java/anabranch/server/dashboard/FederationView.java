// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.RoundReportReader;
import anabranch.local.StateText;
import anabranch.local.versions.Rollback;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Deliveries;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundProgress;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.signature.RecordSignature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.header.Header;

/** What the page shows, as it is read from Kafka. Safe for several threads. */
final class FederationView {

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Duration POLL = Duration.ofMillis(250);

  private static final int MOST_ROUNDS = 2_000;
  private static final int MOST_CLIENTS = 200;
  private static final int MOST_NAMES = 20;

  private final KafkaConnection connection;
  private final Topics topics;
  private final SiteDirectory sites = new SiteDirectory();
  private final DiskUsage disk;
  private final NavigableMap<Long, RawValue> rounds = new ConcurrentSkipListMap<>();
  private final Map<String, Long> samples = new ConcurrentSkipListMap<>();
  private final Map<String, Object> fields = new ConcurrentHashMap<>();

  /** Used only by the thread that follows the announcements. */
  private List<Rollback> rollbacks = List.of();

  FederationView(KafkaConnection connection, Topics topics) {
    this.connection = connection;
    this.topics = topics;
    disk = new DiskUsage(connection, topics);
    fields.put("federation", topics.federation());
    fields.put("clients", samples);
  }

  /** The loops that keep it current. Each needs a thread, and runs until that is interrupted. */
  List<Runnable> followers() {
    DiagnosticTopics diagnostics =
        new DiagnosticTopics(connection.parked(), topics, sites, this::put);
    return List.of(
        new Follower(this::follow, message -> put("trouble", message)),
        new Follower(diagnostics::follow, message -> put("diagnosticsTrouble", message)),
        new Follower(
            () -> disk.follow(figures -> put("disk", figures)),
            message -> put("disk", DiskUsage.Figures.unknown(message))));
  }

  DiskUsage disk() {
    return disk;
  }

  private void follow() throws InterruptedException {
    KafkaConnection parked = connection.parked();
    try (AnnouncementReader plans = new AnnouncementReader(parked, topics);
        RoundReportReader reports = new RoundReportReader(parked, topics);
        ModelCache model = new ModelCache(connection, topics);
        KafkaConsumer<byte[], byte[]> clients = parked.openConsumer()) {
      try {
        CompactedTopic.begin(clients, topics.clients());
        fields.remove("trouble");
        Announcement seen = null;
        while (true) {
          for (Announcement news : plans.poll(POLL)) {
            if (seen == null || Rollback.mayBeAmong(seen, List.of(news))) {
              rollbacks = Rollback.readAll(connection, topics, rollbacks);
              put("rollbacks", rollbacks);
            }
            take(news, model.manifest(news));
            seen = news;
          }
          plans.takeNotices().forEach(sites::notice);
          reports.poll(Duration.ZERO).forEach(this::take);
          clients.poll(Duration.ZERO).forEach(this::take);
        }
      } catch (InterruptException e) {
        throw Follower.interrupted(e);
      } finally {
        Follower.close(clients, parked);
      }
    }
  }

  void take(Announcement news, ModelManifest manifest) {
    Plan plan = news.plan();
    sites.open(plan);
    put("download", ModelDownload.offer(manifest));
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
            StateText.of(news),
            "outlook",
            news.state() != Announcement.State.RUNNING
                ? ""
                : news.status().finishRequested()
                    ? "finishes"
                    : news.status().pauseRequested() ? "pauses" : "",
            "version",
            news.modelVersion(),
            "plan",
            plan == null
                ? Map.of()
                : Map.of(
                    "planId",
                    Long.toString(plan.planId()),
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
    sites.take(report);
    try {
      ObjectNode read = (ObjectNode) JSON.readTree(JsonRecords.encode(report));
      abridge(read.path("deliveries"), report.deliveries());
      read.remove("aggregation");
      read.put("advice", report.advice())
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

  /** The JSON of a progress record, with as many names as the page shows. */
  static String abridged(RoundProgress progress) {
    try {
      JsonNode read = JSON.readTree(JsonRecords.encode(progress));
      abridge(read.path("deliveries"), progress.deliveries());
      return read.toString();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void abridge(JsonNode deliveries, Deliveries source) {
    List<String> shown = new ArrayList<>();
    for (JsonNode group : deliveries) {
      if (group.path("clientIds") instanceof ArrayNode names) {
        while (names.size() > MOST_NAMES) {
          names.remove(names.size() - 1);
        }
        names.forEach(name -> shown.add(name.asText()));
      }
    }
    if (deliveries.path("details") instanceof ObjectNode details) {
      details.retain(shown);
    }
    if (deliveries instanceof ObjectNode all) {
      all.putPOJO("revokedIds", source.revoked().stream().filter(shown::contains).toList());
    }
  }

  private void take(ConsumerRecord<byte[], byte[]> record) {
    String client = record.key() == null ? "" : new String(record.key(), StandardCharsets.UTF_8);
    try {
      ClientCheckIn checkIn =
          record.value() == null ? null : Records.decodeClientCheckIn(record.value());
      if (checkIn != null && !client.equals(checkIn.clientId())
          || !sites.checkIn(
              client,
              checkIn,
              DiagnosticTopics.place(record.partition(), record.offset()),
              Math.min(record.timestamp(), System.currentTimeMillis()),
              signature(record))) {
        return;
      }
      if (checkIn == null || checkIn.status() != ClientCheckIn.Status.READY) {
        samples.remove(client);
      } else if (samples.size() < MOST_CLIENTS) {
        samples.put(checkIn.clientId(), checkIn.samples());
      }
    } catch (MalformedUpdateException e) {
      // The job tells of it on the rejected topic.
    }
  }

  /** Null unless the record has a signature that fits it. */
  private static RecordSignature signature(ConsumerRecord<byte[], byte[]> record) {
    Header header = record.headers().lastHeader(RecordSignature.HEADER);
    byte[] bytes = header == null ? null : header.value();
    if (bytes == null
        || bytes.length != RecordSignature.BYTES
        || record.key() == null
        || record.value() == null) {
      return null;
    }
    RecordSignature signature = RecordSignature.read(bytes);
    return signature.fits(record.topic(), record.key(), record.value()) ? signature : null;
  }

  void put(String field, Object value) {
    fields.put(field, value);
  }

  /**
   * All fields, the rounds behind one, and the sites that match a filter. It may stand inside an
   * element {@code script}.
   */
  String json(long behind, String siteFilter) throws IOException {
    Map<String, Object> all = new HashMap<>(fields);
    all.put("sites", sites.list(siteFilter));
    all.put("rounds", List.copyOf(rounds.tailMap(behind, false).values()));
    return JSON.writeValueAsString(all).replace("<", "\\u003c");
  }
}
