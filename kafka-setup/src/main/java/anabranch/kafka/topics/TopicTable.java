// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import anabranch.protocol.Topic;
import anabranch.protocol.Topic.Cleanup;
import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/**
 * How a federation's {@linkplain Topic topics} are configured, every setting with its reason.
 * {@code docs/topics.md} shows the same table; a test keeps the two equal.
 *
 * <p>Limits on the size of records are not touched: records stay under 900 kB, below Kafka's own
 * limits, so that an untouched or a managed cluster will do.
 */
public final class TopicTable {

  private static final Duration HOUR = Duration.ofHours(1);
  private static final Duration DAY = Duration.ofDays(1);
  private static final int MIB = 1 << 20;
  private static final String TIMESTAMP = "message.timestamp.type";

  private TopicTable() {}

  /** The table for a federation, in the order in which data flow. */
  public static List<TopicSettings> of(Topics topics, TopicParameters parameters) {
    return Arrays.stream(Topic.values())
        .map(
            topic ->
                new TopicSettings(
                    topic,
                    topics.of(topic),
                    partitions(topic, parameters),
                    parameters.replicationFactor(),
                    settings(topic, parameters)))
        .toList();
  }

  private static int partitions(Topic topic, TopicParameters parameters) {
    return switch (topic.partitioning().value()) {
      case ONE -> 1;
      case CONFIGURED -> parameters.partitions(topic);
    };
  }

  /** The cleanup, then what is the topic's own, then what all topics have. */
  private static List<Setting> settings(Topic topic, TopicParameters parameters) {
    List<Setting> settings = new ArrayList<>();
    settings.add(
        new Setting(
            "cleanup.policy",
            topic.cleanup().value().name().toLowerCase(Locale.ROOT),
            topic.cleanup().reason()));
    settings.addAll(own(topic, parameters));
    settings.add(
        new Setting(
            "compression.type",
            "uncompressed",
            "Kafka limits the compressed size, and 180 kB of compressed zeros burst the heap of who"
                + " reads them. So the broker unpacks what it is sent, and refuses what is too large"
                + " then; payloads are coded already"));
    settings.add(
        new Setting(
            "min.insync.replicas",
            parameters.replicationFactor() >= 3 ? "2" : "1",
            "of three copies two must have a record before it counts as written, so one broker may"
                + " fail without loss and without a halt; of fewer copies one"));
    return settings;
  }

  /** A topic without a line of its own keeps what is deleted for as long as updates. */
  private static List<Setting> own(Topic topic, TopicParameters parameters) {
    return switch (topic) {
      case CLIENTS ->
          List.of(
              brokerClock(
                  "clients' clocks are not trusted: Kafka refuses what comes from more than an hour"
                      + " ahead, and jumps of an hour would close a segment at every record"),
              segmentBytes(
                  64, "the segment in use is never compacted, so few stale check-ins stay in it"),
              compactionLag(HOUR),
              millis(
                  "delete.retention.ms",
                  parameters.updatesRetention(),
                  "as long as updates: a job that comes back while its updates are still there also"
                      + " learns which clients left"));
      case UPDATES ->
          List.of(
              retention(
                  parameters.updatesRetention(),
                  "longer than the longest outage of the job, which has lost what is older"),
              segmentTime(parameters.updatesRetention(), "an update"),
              brokerClock(
                  "clients' clocks are not trusted: with a slow one an update could be deleted"
                      + " before it is read, with a fast one it would be refused or kept too long"));
      case MODEL, AVERAGE ->
          List.of(
              dirtyRatio(
                  "0.5",
                  "a pass rewrites the whole ring: so it waits for as many new bytes, and the topic"
                      + " stays near twice the ring"),
              segmentBytes(64, "the segment in use is never compacted, so it stays small"),
              compactionLag(HOUR),
              markers(),
              timeOfPublishing());
      case DELTAS ->
          List.of(
              retention(
                  parameters.deltasRetention(),
                  "who was away for longer begins from a whole version; the job publishes one before"
                      + " the deltas behind the last are gone"),
              segmentTime(parameters.deltasRetention(), "a delta"),
              timeOfPublishing());
      case PLANS ->
          List.of(
              dirtyRatio("0.1", "a pass is cheap here, and every client reads this topic"),
              segmentBytes(
                  16,
                  "the segment in use is never compacted; who reads from the start reads it too"),
              compactionLag(Duration.ofMinutes(10)),
              markers());
      case ROUNDS -> List.of(retention(parameters.roundsRetention(), "long: reports are small"));
      case REJECTED ->
          List.of(
              retention(
                  parameters.rejectedRetention(),
                  "by default as long as the updates: afterwards the record that a note names is"
                      + " gone"),
              segmentTime(parameters.rejectedRetention(), "a note"));
      case RECEIPTS ->
          List.of(
              segmentBytes(
                  16, "the segment in use is never compacted, so few stale receipts stay in it"),
              compactionLag(HOUR),
              markers(),
              timeOfPublishing());
      default ->
          topic.cleanup().value() == Cleanup.COMPACT
              ? List.of()
              : List.of(
                  retention(
                      parameters.updatesRetention(),
                      "as long as updates: a job that comes back while its updates are still there"
                          + " also finds these"));
    };
  }

  private static Setting brokerClock(String reason) {
    return new Setting(TIMESTAMP, "LogAppendTime", reason);
  }

  private static Setting segmentBytes(int mebibytes, String reason) {
    return new Setting("segment.bytes", Integer.toString(mebibytes * MIB), reason);
  }

  private static Setting compactionLag(Duration lag) {
    return millis(
        "max.compaction.lag.ms",
        lag,
        "a slow topic is compacted too: its segment in use is closed at the first record after this"
            + " time, and cleaned however little there is to gain");
  }

  private static Setting dirtyRatio(String ratio, String reason) {
    return new Setting("min.cleanable.dirty.ratio", ratio, reason);
  }

  private static Setting retention(Duration kept, String reason) {
    return millis("retention.ms", kept, reason);
  }

  private static Setting segmentTime(Duration kept, String record) {
    return millis(
        "segment.ms",
        kept.compareTo(DAY) < 0 ? kept : DAY,
        "segments are deleted whole: %s outlives its time by about this much at most"
            .formatted(record));
  }

  private static Setting timeOfPublishing() {
    return new Setting(
        TIMESTAMP,
        "CreateTime",
        "readers seek to the time of publishing that the announcement names");
  }

  private static Setting markers() {
    return millis(
        "delete.retention.ms",
        HOUR,
        "there are no tombstones, but transaction markers stay as long: with two rounds a"
            + " second a day would hold 170,000 of them");
  }

  private static Setting millis(String key, Duration value, String reason) {
    return new Setting(key, Long.toString(value.toMillis()), reason);
  }
}
