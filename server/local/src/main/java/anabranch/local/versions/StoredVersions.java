// SPDX-License-Identifier: Apache-2.0
package anabranch.local.versions;

import anabranch.client.file.StateDict;
import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.ModelIncompleteException;
import anabranch.client.topic.RoundReportReader;
import anabranch.client.topic.StreamedModel;
import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ModelKey;
import anabranch.udf.message.RecordId;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** Finds the versions that a federation's topics hold, by number or as {@code best}. */
@Internal
public final class StoredVersions {

  /** The name of the best version. */
  public static final String BEST = KeptVersion.BEST;

  /** A segment's record without its values. */
  public record Found(
      int segment, long version, long timestamp, Digest digest, RunCommand.Place place) {}

  /**
   * The records of a model version.
   *
   * @param segments by index
   */
  public record Located(long number, List<Found> segments) {

    /** Whether an announced model has these weights. */
    public boolean isOf(Announcement announcement, ModelManifest manifest) {
      return announcement.blocks().stream()
          .allMatch(block ->
              Digest.ofBlock(
                      manifest.segmentsOf(block.block()).stream()
                          .map(segment -> segments.get(segment.index()).digest())
                          .toList())
                  .equals(block.digest()));
    }
  }

  private record SegmentVersion(int segment, long version) {}

  private final KafkaConnection connection;
  private final Topics topics;
  private final ModelManifest manifest;
  private final Map<String, KeptVersion> index;
  private final KeptVersion keptBest;

  /** A version can be announced as deltas and be stored in full later. Copies come first. */
  private final NavigableMap<Long, List<Announcement>> known = new TreeMap<>();

  public StoredVersions(KafkaConnection connection, Topics topics, ModelManifest manifest) {
    this.connection = connection;
    this.topics = topics;
    this.manifest = manifest;
    try (AnnouncementReader plans =
        new AnnouncementReader(
            connection,
            topics,
            new BandwidthLimiter(Bandwidth.UNLIMITED),
            Announcement.RING * manifest.ring())) {
      plans.poll(Duration.ZERO).forEach(this::add);
    }
    index = KeptVersion.readAll(connection, topics);
    index.values().forEach(kept -> add(kept.announcement()));
    keptBest = index.get(KeptVersion.BEST);
  }

  private void add(Announcement announcement) {
    List<Announcement> same =
        known.computeIfAbsent(announcement.modelVersion(), v -> new ArrayList<>());
    if (same.stream().noneMatch(other -> other.blocks().equals(announcement.blocks()))) {
      same.add(0, announcement);
    }
  }

  /** Whether this text names a version. */
  public static boolean isName(String text) {
    return text.equalsIgnoreCase(BEST) || text.matches("[0-9]{1,18}");
  }

  /** The metric and value by which {@code serve} chose this version as the best, if it did. */
  public Optional<String> scoreOf(long version) {
    return Optional.ofNullable(keptBest)
        .filter(kept -> kept.version() == version)
        .map(KeptVersion::score);
  }

  /** Reads what it needs of a version. If that has been replaced, it may get another copy. */
  public interface Use<T> {
    T apply(StreamedModel model) throws IOException;
  }

  /**
   * Uses a version.
   *
   * @param name a number, or {@code best}
   * @throws IllegalStateException if the topics do not hold it
   */
  public <T> T read(String name, ModelKey key, Use<T> use) throws IOException {
    Optional<Located> byJob = bestOfJob();
    return find(name, key, byJob, use).orElseThrow(() -> notHeld(name, byJob));
  }

  /** Whether the server has chosen a best version, which the topics may no longer hold. */
  @Internal
  public boolean hasChosenBest() {
    return keptBest != null;
  }

  /** Uses the best version of an unencrypted model, if the topics hold one. */
  public <T> Optional<T> best(Use<T> use) throws IOException {
    Optional<Located> byJob = bestOfJob();
    return byJob.isEmpty() && keptBest == null
        ? Optional.empty()
        : find(BEST, ModelKey.NONE, byJob, use);
  }

  private <T> Optional<T> find(String name, ModelKey key, Optional<Located> byJob, Use<T> use)
      throws IOException {
    long number = resolve(name, byJob);
    for (Announcement announcement : known.getOrDefault(number, List.of())) {
      try {
        return Optional.of(
            use.apply(StreamedModel.of(connection, topics, key, announcement, manifest)));
      } catch (ModelIncompleteException replaced) {
        continue;
      }
    }
    if (byJob.filter(best -> best.number() == number).isEmpty()) {
      return Optional.empty();
    }
    try (GlobalModelReader reader = GlobalModelReader.ofDeployedBlocks(connection, topics, key)) {
      Optional<StreamedModel> model =
          reader
              .streamBest()
              .filter(best -> name.equalsIgnoreCase(BEST) || best.version() == number);
      return model.isEmpty() ? Optional.empty() : Optional.of(use.apply(model.get()));
    }
  }

  /**
   * Finds the records of a version. One that was published as deltas is first written in full.
   *
   * @param name a number, or {@code best}
   * @param head the newest announcement
   * @throws IllegalStateException if the topics do not hold it
   */
  public Located locate(String name, Announcement head) {
    Optional<Located> byJob = bestOfJob();
    long number = resolve(name, byJob);
    return byJob
        .filter(best -> best.number() == number)
        .or(() -> whole(number, segments()))
        .or(() ->
            manifest.encryption() != null || !wasDelta(number)
                ? Optional.empty()
                : rebuild(number, allBlocks(), ModelKey.NONE)
                    .map(model -> stage(number, vectors(model), ModelKey.NONE, head)))
        .orElseThrow(() -> notHeld(name, byJob));
  }

  /**
   * The names of the versions that a rollback can restore, the newest first. An open round replaces
   * the oldest version of the job's ring before a rollback can begin.
   */
  public List<String> restorable(Announcement head) {
    long ringStart = head.modelVersion() - manifest.ring() + 1;
    Map<SegmentVersion, Found> stored = segments();
    NavigableSet<Long> held = new TreeSet<>();
    for (long each : known.keySet()) {
      boolean canBeRebuilt = each >= ringStart && manifest.encryption() == null && wasDelta(each);
      if (canBeRebuilt || whole(each, stored).isPresent()) {
        held.add(each);
      }
    }
    List<Long> copies = index.values().stream().map(KeptVersion::version).toList();
    if (head.plan() != null) {
      held.stream()
          .filter(each -> each <= ringStart && !copies.contains(each))
          .findFirst()
          .ifPresent(held::remove);
    }
    Optional<Located> byJob = bestOfJob();
    byJob.ifPresent(best -> held.add(best.number()));
    List<String> names = new ArrayList<>();
    held.descendingSet().forEach(each -> names.add(each.toString()));
    if (byJob.isPresent() || keptBest != null) {
      names.add(BEST);
    }
    return names;
  }

  /**
   * Refuses a version that a rollback could not restore. It takes the versions of the job's ring on
   * trust, because rounds would replace them while it reads.
   *
   * @throws IllegalStateException if the topics do not hold it
   */
  public void require(String name, Announcement head) {
    Optional<Located> byJob = bestOfJob();
    long number = resolve(name, byJob);
    boolean isOfRing = known.containsKey(number) && number > head.modelVersion() - manifest.ring();
    if (!isOfRing
        && byJob.filter(best -> best.number() == number).isEmpty()
        && !wasDelta(number)
        && whole(number, segments()).isEmpty()) {
      throw notHeld(name, byJob);
    }
  }

  /**
   * Writes a file's weights to the model topic. Auxiliary tensors that it lacks keep the values
   * that they have in {@code head}.
   *
   * @throws IllegalArgumentException if the file does not fit the model
   */
  public Located stage(StateDict file, ModelKey key, Announcement head) throws IOException {
    try (ModelCache cache =
        new ModelCache(connection, topics, new BandwidthLimiter(Bandwidth.UNLIMITED), key)) {
      GlobalModel newest = new GlobalModel(head, manifest, cache.bringUpToDate(head, allBlocks()));
      return stage(0, file.fill(manifest, vectors(newest)), key, head);
    }
  }

  private Located stage(long number, List<float[]> weights, ModelKey key, Announcement head) {
    // Above every announced number, so that no reader takes it for a version.
    long unused = Long.MAX_VALUE - head.sequence();
    try (VersionCopies copies = new VersionCopies(connection, topics, manifest)) {
      copies.stage(weights, key, unused);
    }
    Map<SegmentVersion, Found> stored = segments();
    List<Found> staged =
        manifest.segments().stream()
            .map(segment -> stored.get(new SegmentVersion(segment.index(), unused)))
            .toList();
    if (staged.contains(null)) {
      throw new IllegalStateException(
          "the weights are not readable on %s yet: try again".formatted(topics.model()));
    }
    return new Located(number, staged);
  }

  private boolean wasDelta(long number) {
    return known.getOrDefault(number, List.of()).stream()
        .flatMap(announcement -> announcement.blocks().stream())
        .anyMatch(block -> !block.isWhole());
  }

  private List<Integer> allBlocks() {
    return manifest.blocks().stream().map(Block::index).toList();
  }

  private List<float[]> vectors(GlobalModel model) {
    return allBlocks().stream().map(model.weights()::get).toList();
  }

  /** If {@code stop.metric} was set or removed during the run, the later choice holds. */
  private long resolve(String name, Optional<Located> byJob) {
    if (!name.equalsIgnoreCase(BEST)) {
      return isName(name) ? Long.parseLong(name) : -1;
    }
    return Stream.concat(
            byJob.map(Located::number).stream(),
            Stream.ofNullable(keptBest).map(KeptVersion::version))
        .max(Long::compare)
        .orElseThrow(
            () -> new IllegalStateException("no version is kept as the best: " + whyNoBest()));
  }

  /** Either training rounds or evaluations judge, so the newest report may not have the warning. */
  private String whyNoBest() {
    try (RoundReportReader reports = new RoundReportReader(connection, topics)) {
      return reports.newest(Announcement.RING).stream()
          .flatMap(report -> Stream.of(report.note().split("; ")))
          .filter(part -> part.startsWith("stop.metric:"))
          .reduce((older, newer) -> newer)
          .orElse(
              "that requires clients that report a score or a loss, and either serve, or a"
                  + " stop.metric that they report and a model that is not encrypted");
    }
  }

  private Optional<GlobalModel> rebuild(long number, List<Integer> blocks, ModelKey key) {
    for (Announcement announcement : known.getOrDefault(number, List.of())) {
      try (ModelCache cache =
          new ModelCache(connection, topics, new BandwidthLimiter(Bandwidth.UNLIMITED), key)) {
        return Optional.of(
            new GlobalModel(announcement, manifest, cache.bringUpToDate(announcement, blocks)));
      } catch (ModelIncompleteException replaced) {
        continue;
      }
    }
    return Optional.empty();
  }

  private IllegalStateException notHeld(String name, Optional<Located> byJob) {
    Map<SegmentVersion, Found> stored = segments();
    List<String> held = new ArrayList<>();
    known.keySet().stream()
        .filter(each -> whole(each, stored).isPresent())
        .forEach(each -> held.add(each.toString()));
    if (byJob.isPresent() || keptBest != null) {
      held.add(BEST);
    }
    return new IllegalStateException(
        "the topics do not hold version %s, only %s".formatted(name, String.join(", ", held)));
  }

  private Optional<Located> whole(long number, Map<SegmentVersion, Found> stored) {
    for (Announcement announcement : known.getOrDefault(number, List.of())) {
      List<Found> found = new ArrayList<>();
      for (Segment segment : manifest.segments()) {
        long version = announcement.blocks().get(segment.block()).version();
        found.add(stored.get(new SegmentVersion(segment.index(), version)));
      }
      if (!found.contains(null) && new Located(number, found).isOf(announcement, manifest)) {
        return Optional.of(new Located(number, found));
      }
    }
    return Optional.empty();
  }

  /** The best version by {@code stop.metric}, which the job writes to the average topic. */
  private Optional<Located> bestOfJob() {
    return found(Topic.AVERAGE).entrySet().stream()
        .filter(each -> each.getKey().startsWith(ModelSegment.BEST))
        .map(Map.Entry::getValue)
        .sorted(Comparator.comparingInt(Found::segment))
        .collect(Collectors.groupingBy(each -> List.of(each.version(), each.timestamp())))
        .values()
        .stream()
        .filter(segments -> segments.size() == manifest.segments().size())
        .max(Comparator.comparingLong(segments -> segments.get(0).place().offset()))
        .map(segments -> new Located(segments.get(0).version(), segments));
  }

  private Map<SegmentVersion, Found> segments() {
    Map<SegmentVersion, Found> all = new HashMap<>();
    found(Topic.MODEL)
        .values()
        .forEach(each -> all.put(new SegmentVersion(each.segment(), each.version()), each));
    return all;
  }

  /** Only the newest record of each key: compaction may remove the others at any time. */
  private Map<String, Found> found(Topic topic) {
    Map<String, Found> all =
        CompactedTopic.read(
            connection,
            topics.of(topic),
            record ->
                segmentOf(record).map(segment -> describe(topic, record, segment)).orElse(null));
    all.values().removeIf(Objects::isNull);
    return all;
  }

  private static Found describe(
      Topic topic, ConsumerRecord<byte[], byte[]> record, ModelSegment segment) {
    RecordId id =
        RecordId.of(topic, record.partition(), record.offset(), record.timestamp(), record.value());
    Bytes values = segment.values();
    return new Found(
        segment.segment(),
        segment.version(),
        record.timestamp(),
        Digest.ofContent(values.array(), values.offset(), values.length()),
        new RunCommand.Place(topic == Topic.AVERAGE, id.partition(), id.offset(), id.checksum()));
  }

  static Optional<ModelSegment> segmentOf(ConsumerRecord<byte[], byte[]> record) {
    return isManifest(record.key()) || !Records.isMarked(record.value())
        ? Optional.empty()
        : Optional.of(Records.decodeModelSegment(record.value()));
  }

  static boolean isManifest(byte[] key) {
    return Arrays.equals(key, ModelManifest.KEY.getBytes(StandardCharsets.UTF_8));
  }
}
