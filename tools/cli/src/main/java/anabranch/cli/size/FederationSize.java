// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.size;

import static anabranch.cli.size.Figure.bytes;
import static anabranch.cli.size.Figure.bytesPerSecond;
import static anabranch.cli.size.Figure.count;

import anabranch.job.kafka.KafkaPayloadLog;
import anabranch.job.kafka.PublishSink;
import anabranch.kafka.topics.Setting;
import anabranch.kafka.topics.TopicSettings;
import anabranch.protocol.Topic;
import anabranch.protocol.Topic.Cleanup;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.Segment;
import anabranch.udf.aggregation.DampedFeedback;
import anabranch.udf.aggregation.DownlinkFeedback;
import anabranch.udf.aggregation.Overshoot;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.operator.SegmentPlacement;
import anabranch.udf.round.AggregationPolicy;
import anabranch.udf.round.SegmentMemory;
import anabranch.udf.version.DownlinkPolicy;
import java.util.ArrayList;
import java.util.List;
import org.apache.flink.configuration.TaskManagerOptions;
import org.apache.kafka.clients.consumer.ConsumerConfig;

/**
 * What a federation takes of Kafka and Flink. Records are measured by {@link SampleRecords}; {@code
 * docs/size.md} says how the figures follow from these.
 */
public final class FederationSize {

  /** Of a heap, for the garbage collector to work in. */
  private static final double FREE_SHARE = 0.25;

  /**
   * What the coordinator's heap has of a client that has checked in, with an id of some letters.
   */
  private static final int CLIENT_OBJECTS = 200;

  /** A fetch, two polls in the source's queue and one before it. */
  private static final int FETCHES = 4;

  /** Under {@code kafka.keep-updates: false}: the open round and the one before. */
  private static final int ROUNDS_KEPT = 2;

  // Kafka's defaults. The first includes the delay until a deleted file is removed.
  private static final double RETENTION_CHECK_SECONDS = 360;
  private static final double DEFAULT_SEGMENT_BYTES = 1 << 30;

  private final PlannedFederation workload;
  private final List<TopicSettings> topics;
  private final double roundSeconds;

  // Bytes in Kafka's log.
  final long update;
  final long version;
  final long model;
  final long changes;
  final long announcement;
  final long receipt;
  final long report;
  final long checkIn;

  /**
   * @param topics of the federation, with all their settings
   * @throws IllegalArgumentException if no job could run such rounds
   */
  public FederationSize(PlannedFederation workload, List<TopicSettings> topics) {
    this.workload = workload;
    this.topics = topics;
    this.roundSeconds = workload.roundTime().toMillis() / 1e3;
    SampleRecords records = new SampleRecords(workload);
    List<Segment> trained = workload.trainedSegments();
    EncodingSettings downlink = workload.downlink().map(DownlinkPolicy::encoding).orElse(null);
    update = records.update();
    version = records.version(trained);
    model = records.version(workload.manifest().segments());
    changes = downlink == null ? 0 : records.changes(trained, downlink);
    announcement = records.announcement();
    receipt = records.receipt();
    report = records.report();
    checkIn = records.checkIn();
  }

  /** The figures, in the order in which they are told. */
  public List<Figure> figures() {
    int copies = workload.config().kafka().replicationFactor();
    double in = up() + published();
    double out = up() + downToAll() + (copies - 1) * in;
    return List.of(
        count("parameters", "model parameters", workload.manifest().size(), ""),
        count("drawnClients", "clients per round", workload.drawn(), ""),
        bytes("upBytes", "upload per client", update, "per round"),
        bytes("downBytes", "download per client", down(), "per round, including the plan"),
        bytes("upToAllBytes", "total upload", up(), "per round"),
        bytes(
            "downToAllBytes",
            "total download",
            downToAll(),
            "per round; all clients read the plan"),
        bytesPerSecond("brokerInBytesPerSecond", "broker ingress", in / roundSeconds, "on average"),
        bytesPerSecond(
            "brokerOutBytesPerSecond",
            "broker egress",
            out / roundSeconds,
            "to the job, clients and replicas"),
        bytes("brokerDiskBytes", "total broker disk", copies * logs(), copies + " replicas"),
        count("slots", "task slots", slots(), "the job's parallelism"),
        bytes("heapBytes", "TaskManager heap", heap(), "in total"),
        bytes("checkpointBytes", "peak checkpoint size", checkpoint(), "during a round"));
  }

  /** What is to be said of them. */
  public List<String> notes() {
    List<String> notes = new ArrayList<>();
    if (workload.stages() > 1) {
      notes.add(
          "each round trains one stage; the figures are for the largest of %d"
              .formatted(workload.stages()));
    }
    int wanted = workload.config().cohort().drawn(workload.clients());
    if (workload.drawn() < wanted) {
      notes.add(
          "the size limit of a plan reduces the cohort from %d to %d"
              .formatted(wanted, workload.drawn()));
    }
    int partitions = workload.config().kafka().partitions().updates();
    if (partitions % slots() != 0) {
      notes.add(
          "kafka.partitions.updates is %d: a subtask reads whole partitions, so make it a multiple"
                  .formatted(partitions)
              + " of the slots");
    }
    if (slots() * (double) workload.slotBytesPerSecond() < up() / roundSeconds) {
      notes.add(
          "aggregation takes longer than a round; use longer rounds or stronger compression"
              + " (one slot aggregates each segment, so more than %d slots do not help)"
                  .formatted(slots()));
    }
    return notes;
  }

  private double up() {
    return (double) workload.drawn() * update;
  }

  /** What the job writes in a round, on average. */
  private double published() {
    return changes
        + (double) version / workload.versionsToWhole()
        + announcement
        + (double) workload.drawn() * receipt
        + report;
  }

  /** What a client reads that was drawn N/D rounds ago: what is new since, at most the model. */
  private double down() {
    double rounds = Math.ceil((double) workload.clients() / workload.drawn());
    double ofARound = workload.downlink().isPresent() ? changes : version;
    return Math.min(rounds * ofARound, model) + announcement;
  }

  private double downToAll() {
    return workload.drawn() * (down() - announcement) + (double) workload.clients() * announcement;
  }

  /** Bytes of one copy of all topics, at most. */
  private double logs() {
    return topics.stream().mapToDouble(this::log).sum();
  }

  private double log(TopicSettings topic) {
    if (topic.topic() == Topic.UPDATES && !workload.config().kafka().topics().keepUpdates()) {
      // The broker frees whole log segments, and looks for them only now and then.
      return up() * (ROUNDS_KEPT + RETENTION_CHECK_SECONDS / roundSeconds)
          + topic.partitions() * number(topic, "segment.bytes", DEFAULT_SEGMENT_BYTES);
    }
    if (topic.topic().cleanup().value() == Cleanup.DELETE) {
      double seconds = (number(topic, "retention.ms", 0) + number(topic, "segment.ms", 0)) / 1e3;
      return written(topic) * seconds / roundSeconds;
    }
    // A pass waits for as many stale bytes, and leaves the log segments in use as they are.
    return compacted(topic) / (1 - number(topic, "min.cleanable.dirty.ratio", 0.5))
        + topic.partitions() * number(topic, "segment.bytes", 0);
  }

  /** Bytes that a round adds to a topic whose records go after a time. */
  private double written(TopicSettings topic) {
    return switch (topic.topic()) {
      case UPDATES -> up();
      case DELTAS -> changes;
      case ROUNDS -> report;
      default -> 0;
    };
  }

  /** Bytes of the newest records by key. */
  private double compacted(TopicSettings topic) {
    return switch (topic.topic()) {
      case CLIENTS -> (double) workload.clients() * checkIn;
      case MODEL -> (double) workload.manifest().ring() * model;
      case AVERAGE -> workload.config().average().isOn() ? 2.0 * model : 0;
      case PLANS -> (double) Announcement.RING * announcement;
      case RECEIPTS -> (double) workload.clients() * receipt;
      default -> 0;
    };
  }

  private static double number(TopicSettings topic, String key, double otherwise) {
    return topic.settings().stream()
        .filter(setting -> setting.key().equals(key))
        .map(Setting::value)
        .mapToDouble(Double::parseDouble)
        .findFirst()
        .orElse(otherwise);
  }

  /** The slots that take a round's updates in the time of a round. */
  private int slots() {
    int useful = Math.min(SegmentPlacement.KEY_GROUPS, workload.manifest().segments().size());
    double wanted = up() / roundSeconds / workload.slotBytesPerSecond();
    return (int) Math.max(1, Math.min(useful, Math.ceil(wanted)));
  }

  /** One segment of each update, where the rule or the selection looks at all of them. */
  private double compared() {
    AggregationPolicy aggregation = workload.config().aggregation();
    boolean oneByOne = aggregation.rule() instanceof SummingRule && !aggregation.selection().isOn();
    int longest = workload.trainedSegments().stream().mapToInt(Segment::length).max().orElseThrow();
    return oneByOne ? 0 : (double) Float.BYTES * longest * workload.drawn() * slots();
  }

  /**
   * Of each parameter: the model, its average, what the optimizer keeps, and what changes left out.
   */
  private long stateOfAParameter() {
    int arrays =
        1
            + workload.config().aggregation().optimizer().arrays()
            + (workload.config().average().isOn() ? 1 : 0);
    return (long) Float.BYTES * (arrays + (workload.downlink().isPresent() ? 1 : 0));
  }

  /** The samples of recent deltas that damped downlink feedback keeps. */
  private long feedbackSamples() {
    double share =
        workload
            .downlink()
            .filter(downlink -> downlink.feedback() == DownlinkFeedback.DAMPED)
            .map(DownlinkPolicy::encoding)
            .filter(DampedFeedback::isNeededFor)
            .map(encoding -> encoding.sparsification().fraction())
            .orElse(0.0);
    return workload.trainedSegments().stream()
        .mapToLong(segment -> Overshoot.sampleBytes((long) Math.ceil(share * segment.length())))
        .sum();
  }

  private long sums() {
    return workload.config().aggregation().rule() instanceof SummingRule rule
        ? (long) Long.BYTES * rule.sums() * workload.trainedParameters()
        : 0;
  }

  /** A checkpoint while no round is under way. */
  double idleCheckpoint() {
    return (double) stateOfAParameter() * workload.manifest().size()
        + feedbackSamples()
        + (double) workload.clients() * checkIn;
  }

  double checkpoint() {
    return idleCheckpoint() + sums();
  }

  /**
   * What a round changes is there twice while a checkpoint is written; a share of the heap
   * remembers payloads.
   */
  private double heap() {
    boolean spills = SegmentMemory.of(workload.config().policy(), workload.manifest()).spills();
    double state =
        spills
            ? 0
            : stateOfAParameter()
                * (double) (workload.manifest().size() + workload.trainedParameters());
    double reading =
        Math.min(2 * up(), (double) slots() * FETCHES * ConsumerConfig.DEFAULT_FETCH_MAX_BYTES);
    double producing = 2 * Math.min(PublishSink.BUFFER_BYTES, changes + version + announcement);
    double live =
        state
            + 2 * (sums() + feedbackSamples())
            + compared()
            + reading
            + producing
            + (double) workload.clients() * CLIENT_OBJECTS
            + TaskManagerOptions.FRAMEWORK_HEAP_MEMORY.defaultValue().getBytes();
    return live / (1 - FREE_SHARE - KafkaPayloadLog.HEAP_SHARE);
  }
}
