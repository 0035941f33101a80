// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.FederationConfig;
import anabranch.job.kafka.TopicSnapshot;
import anabranch.kafka.broker.BrokerLogs;
import anabranch.local.NeededVersions.Needed;
import anabranch.local.versions.VersionDeletion;
import anabranch.protocol.Topic;
import anabranch.protocol.Topics;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.ModelManifest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the disk use of an embedded broker from growing with the rounds: it frees the updates that
 * the job has deleted, and deletes replaced versions and old deltas.
 */
final class LogCleanup implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(LogCleanup.class);

  private static final long PERIOD_MILLIS = 500;

  /** How long a replaced version stays for readers that no plan names, such as an export. */
  private static final Duration GRACE = Duration.ofSeconds(10);

  /** The lag moves with the clock, so it must outlast a delay of the next pass. */
  private static final Duration MARGIN = Duration.ofSeconds(5);

  /** A fetch that is being sent from a removed file breaks off when the file is closed. */
  private static final Duration FAST_FETCH = Duration.ofSeconds(2);

  private static final Duration SLOW_FETCH = Duration.ofMinutes(1);

  /** Sites that never answer may hold this much of a topic, or two rings if that is more. */
  private static final long HELD_BYTES = 1L << 30;

  private final BrokerLogs logs;
  private final FederationConfig config;
  private final KafkaConnection connection;
  private final Duration longestRound;
  private final NeededVersions sites;
  private final VersionDeletion replaced;

  /** A start without state may fall back to any of these announcements. */
  private final Deque<Needed> ring = new ArrayDeque<>();

  private final CountDownLatch closed = new CountDownLatch(1);
  private final Thread thread = new Thread(this::run, "log-cleanup");
  private ModelManifest manifest;

  /** A block needs its newest directions whenever it is trained next. */
  private long directionsSince;

  /** Zero while a round is open, and otherwise when the last round's version was published. */
  private long idleSince;

  private LogCleanup(BrokerLogs logs, FederationConfig config, KafkaConnection connection) {
    this.logs = logs;
    this.config = config;
    this.connection = connection;
    this.longestRound = config.round().maxDeadline();
    this.sites = new NeededVersions(longestRound);
    this.replaced = new VersionDeletion(logs, connection, config.topics().model());
  }

  static LogCleanup start(BrokerLogs logs, FederationConfig config, KafkaConnection connection) {
    LogCleanup cleanup = new LogCleanup(logs, config, connection);
    cleanup.thread.setDaemon(true);
    cleanup.thread.start();
    return cleanup;
  }

  private void run() {
    BandwidthLimiter unlimited = new BandwidthLimiter(Bandwidth.UNLIMITED);
    try (replaced;
        AnnouncementReader plans =
            new AnnouncementReader(
                connection.parked(), config.topics(), unlimited, Announcement.RING)) {
      boolean warned = false;
      while (!closed.await(PERIOD_MILLIS, TimeUnit.MILLISECONDS)) {
        try {
          plans.poll(Duration.ZERO).forEach(this::take);
          clean(System.currentTimeMillis());
          warned = false;
        } catch (IOException | RuntimeException e) {
          if (!warned && closed.getCount() > 0) {
            LOG.warn("Cannot free the broker's disk space; retrying: {}", e.toString());
          }
          warned = true;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void take(Announcement announcement) {
    long now = System.currentTimeMillis();
    sites.take(announcement, now);
    directionsSince =
        announcement.blocks().stream()
            .filter(block -> block.version() > 0)
            .mapToLong(BlockVersion::publishedAt)
            .min()
            .orElse(now);
    if (announcement.plan() != null) {
      idleSince = 0;
    } else if (idleSince == 0) {
      idleSince = (ring.isEmpty() ? Needed.of(announcement, now) : ring.getLast()).publishedAt();
    }
    ring.add(Needed.of(announcement, now));
    if (ring.size() > Announcement.RING) {
      ring.remove();
    }
  }

  private void clean(long now) throws IOException {
    if (ring.isEmpty()) {
      return;
    }
    Topics topics = config.topics();
    if (manifest == null) {
      manifest = TopicSnapshot.read(topics, config.kafka().clientProperties()).manifest();
    }
    long modelBytes = (long) Float.BYTES * manifest.size();
    long budget = Math.max(HELD_BYTES, 2L * manifest.ring() * modelBytes);
    long versions = now - GRACE.toMillis();
    long deltas =
        Math.min(
            ring.stream().mapToLong(Needed::deltasSince).min().orElseThrow(),
            // A site that is further behind is better off with the snapshot.
            Math.min(versions, logs.timeOfNewest(topics.deltas(), modelBytes)));
    if (SharedLowRank.of(config.encoding()).isPresent()) {
      deltas = Math.min(deltas, directionsSince);
    }
    Duration delay = FAST_FETCH;
    // Nothing replaces the newest version, so sites that were given it need no hold yet.
    long newest = ring.getLast().publishedAt();
    Optional<Needed> needed = sites.oldest(now).filter(each -> each.publishedAt() < newest);
    if (needed.isPresent()) {
      long since = Math.max(needed.get().publishedAt(), now - longestRound.toMillis());
      delay = since < versions ? SLOW_FETCH : FAST_FETCH;
      versions = Math.min(versions, Math.max(since, logs.timeOfNewest(topics.model(), budget)));
      deltas =
          Math.min(
              deltas,
              Math.max(needed.get().deltasSince(), logs.timeOfNewest(topics.deltas(), budget)));
    }
    if (VersionDeletion.isUsedFor(config, manifest)) {
      // Between rounds, a rollback may have named the records of a copy that is being renewed.
      versions = idleSince == 0 ? versions : Math.min(versions, idleSince);
      replaced.clean(Duration.ofMillis(now - versions).plus(MARGIN), delay);
    } else {
      logs.compact(topics.model(), Duration.ofMillis(now - versions).plus(MARGIN), delay);
    }
    logs.compact(topics.of(Topic.AVERAGE), GRACE, delay);
    logs.deleteBefore(topics.deltas(), deltas);
    logs.freeDeleted(topics.deltas(), delay);
    logs.freeDeleted(topics.updates(), FAST_FETCH);
  }

  /** Does not interrupt the thread, which would close the log file that it is using. */
  @Override
  public void close() {
    closed.countDown();
    try {
      thread.join(MARGIN.toMillis());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
