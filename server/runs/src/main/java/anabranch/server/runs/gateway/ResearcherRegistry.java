// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.topics.Right;
import anabranch.kafka.topics.Setting;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import anabranch.kafka.topics.TopicSetupException;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.sites.Mailboxes;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Researcher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.errors.AuthorizationException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The invitations of researchers and viewers, on a compacted topic by public key, and the two
 * topics through which each reaches the run manager.
 */
@Internal
public final class ResearcherRegistry implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(ResearcherRegistry.class);
  private static final String SEGMENT_BYTES = Integer.toString(16 << 20);
  private static final String KEPT_BYTES = Integer.toString(64 << 20);
  private static final String KEPT_MILLIS = Long.toString(Duration.ofHours(1).toMillis());

  private final FederationConfig server;
  private final KafkaConnection connection;
  private final RunNames names;
  private final TopicSetup setup;

  public ResearcherRegistry(FederationConfig server, KafkaConnection connection) {
    this.server = server;
    this.connection = connection;
    this.names = new RunNames(server.federation());
    Map<String, String> client = new HashMap<>(connection.properties());
    client.put("bootstrap.servers", connection.bootstrapServers());
    this.setup = TopicSetup.connect(client);
  }

  /** Whether this connection can see the topic. A server without researchers may have none. */
  public boolean exists() {
    try {
      return !setup.existing(List.of(names.researchers())).isEmpty();
    } catch (TopicSetupException e) {
      if (isRefusal(e)) {
        return false;
      }
      throw e;
    }
  }

  static boolean isRefusal(Exception failure) {
    return ExceptionUtils.findThrowable(failure, AuthorizationException.class).isPresent();
  }

  /** Creates the topic if it is missing. */
  public void create() {
    setup.createMissing(
        List.of(Mailboxes.compacted(names.researchers(), server.kafka().replicationFactor())));
  }

  /** The operators of a cluster with ACLs may create no topic, but must be able to invite. */
  void admitOperators() {
    create();
    List<Right> rights =
        List.of(
            RunTopics.right(AclOperation.READ, names.researchers()),
            RunTopics.right(AclOperation.WRITE, names.researchers()));
    setup.setRights(
        Set.of(rights.get(0).resource()),
        server.kafka().users().getOrDefault(Party.OPERATOR, List.of()).stream()
            .distinct()
            .collect(Collectors.toMap(user -> user, user -> rights)));
  }

  /** Returns all invitations, including revoked ones, by the time of invitation. */
  public List<Researcher> read() {
    if (!exists()) {
      return List.of();
    }
    Map<String, Researcher> byKey = new HashMap<>();
    CompactedTopic.forEach(
        connection,
        names.researchers(),
        record -> {
          try {
            Researcher found = Documents.decode(record.topic(), record.value(), Researcher.class);
            byKey.put(found.key(), found);
          } catch (IOException e) {
            LOG.warn("record {} is ignored: {}", record.offset(), e.getMessage());
          }
        });
    return byKey.values().stream().sorted(Comparator.comparing(Researcher::invitedAt)).toList();
  }

  /** Returns once the cluster has the invitation. */
  public void write(Researcher researcher) throws IOException {
    try (KafkaProducer<byte[], byte[]> producer = connection.openProducer()) {
      Mailboxes.write(
          producer,
          names.researchers(),
          researcher.key().getBytes(StandardCharsets.UTF_8),
          Documents.encode(researcher).getBytes(StandardCharsets.UTF_8));
    }
  }

  /** Revokes the invitations of a name, and returns whether it has ever had one. */
  public boolean revoke(String name) throws IOException {
    List<Researcher> named = read().stream().filter(each -> each.name().equals(name)).toList();
    for (Researcher each : named) {
      if (!each.isRevoked()) {
        write(each.revoked(Instant.now()));
      }
    }
    return !named.isEmpty();
  }

  /** Creates an invitation's topics with their ACLs, or deletes them if it is revoked. */
  public void provide(Researcher researcher, boolean hasAcls) {
    String requests = names.requests(researcher.key());
    String responses = names.responses(researcher.key());
    List<Right> rights =
        List.of(
            RunTopics.right(AclOperation.WRITE, requests),
            RunTopics.right(AclOperation.READ, responses));
    if (!researcher.isRevoked()) {
      setup.createMissing(List.of(transientTopic(requests), transientTopic(responses)));
    }
    if (hasAcls) {
      setup.setRights(
          rights.stream().map(Right::resource).collect(Collectors.toSet()),
          researcher.isRevoked() ? Map.of() : Map.of(researcher.principal(), rights));
    }
    if (researcher.isRevoked()) {
      setup.deleteNamed(List.of(requests, responses));
    }
  }

  private TopicSettings transientTopic(String name) {
    return new TopicSettings(
        null,
        name,
        1,
        server.kafka().replicationFactor(),
        List.of(
            new Setting("cleanup.policy", "delete", "each record is read once"),
            new Setting("segment.bytes", SEGMENT_BYTES, "only whole segments are deleted", false),
            new Setting("retention.bytes", KEPT_BYTES, "models pass through it", false),
            new Setting("retention.ms", KEPT_MILLIS, "nobody waits longer for an answer", false),
            new Setting(
                "compression.type", "uncompressed", "bounds a record's size in memory", false)));
  }

  @Override
  public void close() {
    setup.close();
  }
}
