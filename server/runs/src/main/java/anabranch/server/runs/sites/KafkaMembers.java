// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.OutdatedException;
import anabranch.server.runs.store.Run;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Reaches the members through their topics. */
@Internal
public final class KafkaMembers implements Members, AutoCloseable {
  private final FederationConfig server;
  private final RunHost host;
  private final KeyGroups keys;
  private final Queue<Run> created = new ConcurrentLinkedQueue<>();

  /** Null until it is needed, so that a server without enrolled sites opens no connection. */
  private volatile RunTopics topics;

  public KafkaMembers(FederationConfig server, RunHost host, KeyGroups keys) {
    this.server = server;
    this.host = host;
    this.keys = keys;
  }

  RunTopics topics() {
    if (topics == null) {
      topics = new RunTopics(server, host);
    }
    return topics;
  }

  /** Saves reading the roster of a run that has just been created. Any thread may call this. */
  public void adopt(Run run) {
    created.add(run);
  }

  @Override
  public void refresh(List<Run> runs) {
    RunTopics open = topics();
    for (Run run = created.poll(); run != null; run = created.poll()) {
      open.adopt(run);
    }
    open.membership().refreshIfOld();
    open.mailboxes()
        .open(
            runs.stream().flatMap(run -> run.definition().members().stream()).distinct().toList());
    open.mailboxes().poll(Duration.ZERO);
  }

  @Override
  public Keys admit(Run run) throws IOException {
    topics.admit(run);
    if (run.status().outcome() != null) {
      return Keys.NOT_NEEDED;
    }
    // A site that had never reported has passed the check at submission, and would wait for a
    // topic.
    List<String> older =
        run.current().sites().stream()
            .filter(site -> report(site).isOlderThan(ProtocolVersion.CURRENT))
            .toList();
    return run.definition().sharesJob() && !older.isEmpty()
        ? new Keys(run.status().group(), OutdatedException.describe(older))
        : keys.advance(run, topics);
  }

  @Override
  public Member site(String name) {
    return topics.site(name);
  }

  /** Empty while a site is revoked, or has not reported its key. */
  public Optional<SiteSet> sitesOf(Run run) {
    Map<String, String> signing = new HashMap<>();
    Set<String> principals = new HashSet<>();
    for (String site : run.current().sites()) {
      Optional<Enrolment> enrolled = topics.enrolment(site);
      if (enrolled.isEmpty()) {
        return Optional.empty();
      }
      signing.put(site, enrolled.get().key().toHex());
      principals.addAll(topics.membership().principals(site, Role.SITE));
    }
    boolean isSealed = !run.definition().effective().get(RunSettings.PROTECTION).equals("plain");
    return Optional.of(
        new SiteSet(signing, topics.membership().hasAcls() ? principals : null, isSealed));
  }

  /** Any thread may call this. */
  @Override
  public Outbox report(String member) {
    return topics == null ? Outbox.EMPTY : topics.mailboxes().report(member);
  }

  @Override
  public Optional<Inbox.Group> group(String id) {
    return keys.find(id);
  }

  @Override
  public Collection<String> addressed() {
    return topics.mailboxes().members();
  }

  @Override
  public boolean send(String member, Inbox inbox) throws IOException {
    return topics.mailboxes().send(member, inbox);
  }

  @Override
  public void release(Run run) {
    topics.delete(run);
  }

  @Override
  public void close() {
    if (topics != null) {
      topics.close();
    }
  }
}
