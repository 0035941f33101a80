// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.kafka.topics.Right;
import anabranch.kafka.topics.Setting;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.privacy.KeyStream;
import anabranch.protocol.storage.Directories;
import anabranch.protocol.sums.SumTopics;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.sites.SiteSet;
import anabranch.server.runs.store.Run;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.flink.util.FileUtils;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.resource.ResourcePattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a job for each set of sites that is being asked questions. Only the queue calls the methods
 * that take a run, and they never wait for a cluster.
 *
 * <p>Each job has a folder from before its topics exist until they are deleted, so that a restarted
 * server removes what the last one has left.
 */
@Internal
public final class SharedJobs implements AutoCloseable {

  /** Without a run, after which a job ends. Sites give up their connections sooner. */
  static final Duration IDLE =
      Duration.ofSeconds(Long.getLong("anabranch.shared-job.idle-seconds", 600));

  private static final Logger LOG = LoggerFactory.getLogger(SharedJobs.class);
  private static final String FOLDER = "shared-jobs";
  private static final String DAY_MILLIS = Long.toString(Duration.ofDays(1).toMillis());

  private record Use(SharedJob job, TurnWatch turn) {}

  private final RunHost host;
  private final RunSettings settings;
  private final Path folder;
  private final Function<Run, Optional<SiteSet>> sitesOf;
  private final Executor threads;
  private final Runnable wake;
  private final Map<SiteSet, SharedJob> bySites = new ConcurrentHashMap<>();
  private final Map<Integer, Use> byRun = new ConcurrentHashMap<>();

  /** The ids of the jobs whose threads still need their topics. */
  private final Set<String> inUse = ConcurrentHashMap.newKeySet();

  /** Those of the runs that have a job of their own. */
  private final List<Watch> others = new ArrayList<>();

  private volatile boolean isClosed;

  /**
   * @param store the folder of the run store
   * @param wake has the queue take its next step at once
   */
  public SharedJobs(
      RunHost host,
      RunSettings settings,
      Path store,
      Function<Run, Optional<SiteSet>> sitesOf,
      Executor threads,
      Runnable wake) {
    this.host = host;
    this.settings = settings;
    this.folder = store.resolve(FOLDER);
    this.sitesOf = sitesOf;
    this.threads = threads;
    this.wake = wake;
  }

  /** Removes the jobs and topics of an earlier server, in the background. */
  public void start() {
    if (Files.exists(folder)) {
      threads.execute(this::tidy);
    }
  }

  static String newId() {
    return Bytes.of(KeyStream.freshKey()).toHex().substring(0, 16);
  }

  Watch watch(Run run) {
    SiteSet sites =
        sitesOf
            .apply(run)
            .orElseThrow(() -> new IllegalStateException("a site has not reported its key yet"));
    TurnWatch turn;
    try {
      turn =
          new TurnWatch(
              StoredSums.read(run), () -> !sitesOf.apply(run).orElse(sites).equals(sites));
    } catch (IOException e) {
      throw new UncheckedIOException(e.getMessage(), e);
    }
    if (turn.end().isDone()) {
      return turn;
    }
    SharedJob job = bySites.get(sites);
    if (job == null || !job.add(turn)) {
      job = new SharedJob(this, sites);
      job.add(turn);
      inUse.add(job.id());
      bySites.put(sites, job);
      makeRoom();
      threads.execute(job);
    }
    Use use = new Use(job, turn);
    byRun.put(run.id(), use);
    turn.end().whenComplete((end, failure) -> byRun.remove(run.id(), use));
    return turn;
  }

  Inbox.Turn turnOf(Run run) {
    Use use = byRun.get(run.id());
    return use == null ? null : use.job().offer(use.turn());
  }

  /** Flink has one slot for each run, so an idle job must not keep another from starting. */
  void makeRoomFor(Watch other) {
    others.add(other);
    makeRoom();
  }

  private void makeRoom() {
    others.removeIf(other -> other.end().isDone());
    for (SharedJob job : bySites.values()) {
      long shared = bySites.values().stream().filter(each -> !each.isEnding()).count();
      if (shared + others.size() > host.maxRuns()) {
        job.endIfIdle(Duration.ZERO);
      }
    }
  }

  void endIdle() {
    bySites.values().forEach(job -> job.endIfIdle(Duration.ZERO));
  }

  RunJobs.Owner create(String id, SiteSet sites, TopicSetup setup) throws IOException {
    Directories.syncParents(Files.createDirectories(folder.resolve(id)));
    SumTopics topics = names().shared(id);
    setup.createMissing(topics.all().stream().map(this::topic).toList());
    if (sites.principals() != null) {
      Map<String, List<Right>> rights = new HashMap<>();
      grant(rights, sites.principals(), topics.totals(), topics.answers());
      grant(
          rights,
          settings.server().kafka().users().getOrDefault(Party.JOB, List.of()),
          topics.answers(),
          topics.totals());
      setup.setRights(resources(topics), rights);
    }
    return owner(id);
  }

  private TopicSettings topic(String name) {
    return new TopicSettings(
        null,
        name,
        1,
        settings.server().kafka().replicationFactor(),
        List.of(
            new Setting("cleanup.policy", "delete", "each record is read once"),
            new Setting(
                "segment.bytes",
                Integer.toString(16 << 20),
                "only whole segments are deleted",
                false),
            new Setting(
                "flush.messages",
                Long.toString(Long.MAX_VALUE),
                "sites repeat what is lost",
                false),
            new Setting("retention.ms", DAY_MILLIS, "for a job that is never idle", false),
            new Setting(
                "compression.type", "uncompressed", "bounds a record's size in memory", false)));
  }

  private static void grant(
      Map<String, List<Right>> rights, Collection<String> users, String read, String written) {
    for (String user : users) {
      rights
          .computeIfAbsent(user, any -> new ArrayList<>())
          .addAll(
              List.of(
                  RunTopics.right(AclOperation.READ, read),
                  RunTopics.right(AclOperation.WRITE, written)));
    }
  }

  private static Set<ResourcePattern> resources(SumTopics topics) {
    return topics.all().stream()
        .map(name -> RunTopics.right(AclOperation.READ, name).resource())
        .collect(Collectors.toSet());
  }

  private RunJobs.Owner owner(String id) {
    return new RunJobs.Owner(names().shared(id).name(), id, folder.resolve(id), null);
  }

  /** A job's thread calls this last. */
  void remove(SiteSet sites, SharedJob job) {
    bySites.remove(sites, job);
    inUse.remove(job.id());
    wake();
    tidy();
  }

  private void tidy() {
    try (TopicSetup setup = connect()) {
      removeEnded(setup);
    } catch (Exception e) {
      LOG.debug("The next shared job will remove those that have ended", e);
    }
  }

  /** No job starts until this succeeds, so that an outage does not pile them up. */
  synchronized void removeEnded(TopicSetup setup) throws Exception {
    List<String> ids;
    try (Stream<Path> entries = Files.list(Files.createDirectories(folder))) {
      ids =
          entries
              .map(entry -> entry.getFileName().toString())
              .filter(id -> id.matches("[0-9a-f]{16}") && !inUse.contains(id))
              .toList();
    }
    for (String id : ids) {
      host.jobs().cancel(owner(id));
      SumTopics topics = names().shared(id);
      setup.deleteNamed(topics.all());
      if (host.hasLogins() || !settings.server().kafka().users().isEmpty()) {
        setup.setRights(resources(topics), Map.of());
      }
      FileUtils.deleteDirectory(folder.resolve(id).toFile());
    }
  }

  TopicSetup connect() {
    Map<String, String> client = new HashMap<>(host.admin().properties());
    client.put("bootstrap.servers", host.admin().bootstrapServers());
    return TopicSetup.connect(client);
  }

  RunHost host() {
    return host;
  }

  RunSettings settings() {
    return settings;
  }

  RunNames names() {
    return new RunNames(settings.server().federation());
  }

  void wake() {
    wake.run();
  }

  boolean isClosed() {
    return isClosed;
  }

  /** Has all jobs end. Their runs go on with the next server. */
  @Override
  public void close() {
    isClosed = true;
  }
}
