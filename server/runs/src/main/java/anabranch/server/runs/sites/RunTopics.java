// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.RosterTopic;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.kafka.topics.Right;
import anabranch.kafka.topics.RightsTable;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import anabranch.local.ConfiguredTopics;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Enrolment;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/**
 * Creates and deletes the topics of runs, and keeps their ACLs and rosters equal to the server's.
 */
@Internal
public final class RunTopics implements AutoCloseable {
  private final FederationConfig server;
  private final KafkaConnection admin;
  private final RunNames names;
  private final TopicSetup setup;
  private final Membership membership;
  private final Mailboxes mailboxes;

  /** The principals that were last given rights, by run id or member name. */
  private final Map<Object, Map<String, Role>> granted = new HashMap<>();

  private final Map<Integer, Map<String, Enrolment>> rosters = new HashMap<>();

  public RunTopics(FederationConfig server, RunHost host) {
    this.server = server;
    this.admin = host.admin();
    this.names = new RunNames(server.federation());
    Map<String, String> client = new HashMap<>(admin.properties());
    client.put("bootstrap.servers", admin.bootstrapServers());
    this.setup = TopicSetup.connect(client);
    this.membership = new Membership(server, host);
    this.mailboxes = new Mailboxes(names, admin, setup, server.kafka().replicationFactor());
  }

  public Membership membership() {
    return membership;
  }

  public Mailboxes mailboxes() {
    return mailboxes;
  }

  public boolean exist(int run) {
    return !setup.existing(names.all(run)).isEmpty();
  }

  public void create(Run run, FederationConfig config, Submission request) throws IOException {
    if (run.isInline()) {
      return;
    }
    int replicas = server.kafka().replicationFactor();
    List<TopicSettings> table = new ArrayList<>();
    if (!run.definition().sharesJob()) {
      table.addAll(ConfiguredTopics.of(config, run.topics(), replicas));
    }
    table.add(Mailboxes.compacted(names.app(run.id()), replicas));
    setup.createMissing(table);
    mailboxes.awaitWritable(names.app(run.id()));
    mailboxes.write(names.app(run.id()), Mailboxes.KEY, request.archive());
    if (request.input() != null) {
      mailboxes.write(
          names.app(run.id()), "input".getBytes(StandardCharsets.UTF_8), request.input());
    }
  }

  /** Takes note of a run that another instance has just created, so that its roster is empty. */
  public void adopt(Run run) {
    membership.expire();
    rosters.putIfAbsent(run.id(), new HashMap<>());
  }

  /** Returns the member's principals. */
  public Map<String, Role> admitToMailbox(String member, Role role) {
    Map<String, Role> own = new HashMap<>();
    membership.principals(member, role).forEach(user -> own.put(user, role));
    if (!own.equals(granted.get(member))) {
      List<Right> rights =
          List.of(
              right(AclOperation.READ, names.inbox(member)),
              right(AclOperation.WRITE, names.outbox(member)));
      setRights(
          rights, own.keySet().stream().collect(Collectors.toMap(user -> user, user -> rights)));
      granted.put(member, own);
    }
    return own;
  }

  /** Gives a run's current members access, and takes it from revoked ones. */
  public void admit(Run run) throws IOException {
    Map<String, Role> all = new HashMap<>();
    for (String member : run.current().members()) {
      Role role = run.definition().sites().contains(member) ? Role.SITE : Role.OPENER;
      all.putAll(admitToMailbox(member, role));
    }
    if (!run.isInline() && !all.equals(granted.get(run.id()))) {
      setRights(possibleRights(run), rightsOf(run, all));
      granted.put(run.id(), all);
    }
    if (!run.definition().sharesJob()
        && (run.status().state() == RunStatus.State.QUEUED
            || run.status().state() == RunStatus.State.RUNNING)) {
      enrol(run);
    }
  }

  private Map<String, List<Right>> rightsOf(Run run, Map<String, Role> members) {
    Map<String, List<Right>> rights = new HashMap<>();
    members.forEach((user, role) -> {
      rights.put(
          user,
          new ArrayList<>(run.definition().sharesJob() ? List.of() : role.rights(run.topics())));
      if (role == Role.SITE) {
        rights.get(user).add(right(AclOperation.READ, names.app(run.id())));
      }
    });
    for (Party party : List.of(Party.JOB, Party.OPERATOR)) {
      for (String user : server.kafka().users().getOrDefault(party, List.of())) {
        rights.computeIfAbsent(user, any -> new ArrayList<>()).addAll(ofParty(run, party));
      }
    }
    return rights;
  }

  private List<Right> possibleRights(Run run) {
    List<Right> all = new ArrayList<>(List.of(right(AclOperation.READ, names.app(run.id()))));
    Stream.of(Party.values()).forEach(party -> all.addAll(ofParty(run, party)));
    return all;
  }

  /** Rights on the whole cluster are not a run's to give or take. */
  private static List<Right> ofParty(Run run, Party party) {
    if (run.definition().sharesJob()) {
      return List.of();
    }
    List<Right> rights = new ArrayList<>(RightsTable.of(run.topics(), party));
    rights.removeIf(right -> right.resource().resourceType() == ResourceType.CLUSTER);
    if (party == Party.JOB
        && "false".equals(run.definition().effective().get("kafka.keep-updates"))) {
      rights.add(right(AclOperation.DELETE, run.topics().updates()));
    }
    return rights;
  }

  private void setRights(List<Right> possible, Map<String, List<Right>> byUser) {
    if (membership.hasAcls()) {
      setup.setRights(possible.stream().map(Right::resource).collect(Collectors.toSet()), byUser);
    }
  }

  public static Right right(AclOperation operation, String topic) {
    return new Right(
        operation, new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL), "runs");
  }

  private void enrol(Run run) throws IOException {
    Map<String, Enrolment> roster =
        rosters.computeIfAbsent(run.id(), id -> new RosterTopic(admin, run.topics()).read());
    for (String site : run.definition().sites()) {
      Enrolment before = roster.get(site);
      Enrolment wanted = enrolment(site).orElse(before);
      if (run.status().leftOut().contains(site)) {
        wanted =
            before == null || before.revokedAt() != null ? before : before.revoked(Instant.now());
      } else if (wanted != null && wanted.revokedAt() == null && !membership.isCurrent(wanted)) {
        wanted = wanted.revoked(Instant.now());
      }
      if (!Objects.equals(wanted, before)) {
        mailboxes.write(
            run.topics().roster(),
            site.getBytes(StandardCharsets.UTF_8),
            JsonRecords.encode(wanted));
        roster.put(site, wanted);
      }
    }
  }

  Optional<Enrolment> enrolment(String site) {
    return membership.enrolment(site, mailboxes.report(site));
  }

  Member site(String name) {
    return member(name, membership.isSite(name), enrolment(name).isPresent());
  }

  Member opener(String name) {
    return member(name, membership.openers().contains(name), false);
  }

  private Member member(String name, boolean isEnrolled, boolean hasEnrolledKey) {
    return new Member(
        name,
        isEnrolled,
        hasEnrolledKey,
        mailboxes.isOnline(name),
        mailboxes.isOverdue(name),
        mailboxes.runsTwice(name),
        mailboxes.report(name));
  }

  void delete(Run run) {
    if (!run.isInline()) {
      setup.deleteNamed(names.all(run.id()));
      setRights(possibleRights(run), Map.of());
    }
    granted.remove(run.id());
    rosters.remove(run.id());
  }

  @Override
  public void close() {
    mailboxes.close();
    membership.close();
    setup.close();
  }
}
