// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topic;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ClusterAuthorizationException;
import org.apache.kafka.common.errors.DelegationTokenDisabledException;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.errors.TransactionalIdAuthorizationException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** What a client can ask of a broker beyond its rights: everything that Kafka's clients can. */
final class ForbiddenRequests {

  private static final Duration PATIENCE = Duration.ofSeconds(60);
  private static final int BROKER = 1;

  private final Topics topics;
  private final Map<String, Object> login;
  private final Admin admin;
  private final TopicPartition updates;
  private final List<Attempt> attempts = new ArrayList<>();

  /**
   * @param connection with the client's own login
   * @param admin with the same
   */
  ForbiddenRequests(Topics topics, KafkaConnection connection, Admin admin) {
    this.topics = topics;
    this.login = new HashMap<>(connection.properties());
    login.put("bootstrap.servers", connection.bootstrapServers());
    this.admin = admin;
    this.updates = new TopicPartition(topics.updates(), 0);
    records();
    transactions();
    groups();
    topics();
    rights();
    brokers();
  }

  List<Attempt> attempts() {
    return attempts;
  }

  private void records() {
    for (Topic topic : Topic.values()) {
      if (!topic.isReadBy(Party.CLIENT)) {
        attempts.add(
            Attempt.at(
                "read `<f>.%s`".formatted(topic.suffix()),
                TopicAuthorizationException.class,
                () -> read(topics.of(topic))));
      }
      if (!topic.isWrittenBy(Party.CLIENT)) {
        attempts.add(
            Attempt.at(
                "write to `<f>.%s`".formatted(topic.suffix()),
                TopicAuthorizationException.class,
                () -> write(topics.of(topic))));
      }
    }
  }

  private RecordMetadata read(String topic) {
    try (KafkaConsumer<byte[], byte[]> consumer =
        new KafkaConsumer<>(
            with(Map.of()), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      TopicPartition partition = new TopicPartition(topic, 0);
      consumer.assign(List.of(partition));
      consumer.seek(partition, 0);
      long deadline = System.nanoTime() + PATIENCE.toNanos();
      while (consumer.poll(PATIENCE).isEmpty() && System.nanoTime() < deadline) {
        // On a busy machine the first answer may be that there is nothing yet.
      }
    }
    return null;
  }

  private RecordMetadata write(String topic) throws Exception {
    try (KafkaProducer<byte[], byte[]> producer = producer(Map.of())) {
      return producer.send(new ProducerRecord<>(topic, new byte[1])).get();
    }
  }

  private KafkaProducer<byte[], byte[]> producer(Map<String, Object> more) {
    return new KafkaProducer<>(with(more), new ByteArraySerializer(), new ByteArraySerializer());
  }

  private Map<String, Object> with(Map<String, Object> more) {
    Map<String, Object> all = new HashMap<>(login);
    all.put("max.block.ms", PATIENCE.toMillis());
    all.put("allow.auto.create.topics", false);
    all.putAll(more);
    return all;
  }

  private void transactions() {
    begin("stop the job's sink by its transactional id", topics.jobTransactions() + "0");
    begin("pass for who initialises the model", topics.initialTransaction());
    begin("open a transaction of its own, which would hold up readers", "hospital-4");
    ask(
        "fence the job's producers as an administrator would",
        TransactionalIdAuthorizationException.class,
        () -> admin.fenceProducers(List.of(topics.jobTransactions() + "0")).all());
    ask(
        "look at the job's transactions",
        TransactionalIdAuthorizationException.class,
        () -> admin.describeTransactions(List.of(topics.jobTransactions() + "0")).all());
    ask(
        "abort a transaction of the job on `<f>.plans`",
        ClusterAuthorizationException.class,
        () ->
            admin
                .abortTransaction(
                    new AbortTransactionSpec(
                        new TopicPartition(topics.plans(), 0), 1, (short) 0, 0))
                .all());
    ask(
        "look at who writes to `<f>.updates`",
        TopicAuthorizationException.class,
        () -> admin.describeProducers(List.of(updates)).all());
  }

  private void begin(String what, String id) {
    attempts.add(
        Attempt.at(
            what,
            TransactionalIdAuthorizationException.class,
            () -> {
              try (KafkaProducer<byte[], byte[]> producer =
                  producer(Map.of("transactional.id", id))) {
                producer.initTransactions();
              }
              return null;
            }));
  }

  private void groups() {
    for (String group : List.of(topics.jobGroup(), topics.offsetsGroup(), "hospital-4")) {
      attempts.add(
          Attempt.at(
              "join the group `%s`".formatted(generic(group)),
              GroupAuthorizationException.class,
              () -> {
                try (KafkaConsumer<byte[], byte[]> consumer =
                    new KafkaConsumer<>(
                        with(Map.of("group.id", group)),
                        new ByteArrayDeserializer(),
                        new ByteArrayDeserializer())) {
                  consumer.subscribe(List.of(topics.plans()));
                  consumer.poll(PATIENCE);
                }
                return null;
              }));
    }
    String group = topics.offsetsGroup();
    ask(
        "set the job's offsets",
        GroupAuthorizationException.class,
        () ->
            admin
                .alterConsumerGroupOffsets(group, Map.of(updates, new OffsetAndMetadata(1_000_000)))
                .all());
    ask(
        "read the job's offsets",
        GroupAuthorizationException.class,
        () -> admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata());
    ask(
        "delete the job's offsets",
        GroupAuthorizationException.class,
        () -> admin.deleteConsumerGroupOffsets(group, Set.of(updates)).all());
    ask(
        "delete the job's group",
        GroupAuthorizationException.class,
        () -> admin.deleteConsumerGroups(List.of(group)).all());
    ask(
        "see the job's members",
        GroupAuthorizationException.class,
        () -> admin.describeConsumerGroups(List.of(topics.jobGroup())).all());
    ask(
        "throw the job out of its group",
        GroupAuthorizationException.class,
        () ->
            admin
                .removeMembersFromConsumerGroup(
                    topics.jobGroup(),
                    new RemoveMembersFromConsumerGroupOptions(
                        List.of(new MemberToRemove("some-job"))))
                .all());
  }

  private String generic(String name) {
    return name.replace(topics.federation(), "<f>");
  }

  private void topics() {
    ask(
        "delete `<f>.updates`",
        TopicAuthorizationException.class,
        () -> admin.deleteTopics(List.of(topics.updates())).all());
    ask(
        "delete `<f>.model`",
        TopicAuthorizationException.class,
        () -> admin.deleteTopics(List.of(topics.model())).all());
    ask(
        "delete the records of `<f>.updates`",
        TopicAuthorizationException.class,
        () -> admin.deleteRecords(Map.of(updates, RecordsToDelete.beforeOffset(-1))).all());
    ask(
        "add partitions to `<f>.updates`",
        TopicAuthorizationException.class,
        () -> admin.createPartitions(Map.of(topics.updates(), NewPartitions.increaseTo(99))).all());
    ask(
        "have `<f>.updates` keep nothing",
        TopicAuthorizationException.class,
        () -> set(ConfigResource.Type.TOPIC, topics.updates(), "retention.ms", "1"));
    ask(
        "have `<f>.clients` take compressed records, for a bomb",
        TopicAuthorizationException.class,
        () -> set(ConfigResource.Type.TOPIC, topics.clients(), "compression.type", "producer"));
    ask(
        "read the settings of `<f>.updates`",
        TopicAuthorizationException.class,
        () -> settings(ConfigResource.Type.TOPIC, topics.updates()));
    ask(
        "create a topic of the federation",
        TopicAuthorizationException.class,
        () ->
            admin
                .createTopics(List.of(new NewTopic(topics.federation() + ".mine", 1, (short) 1)))
                .all());
    ask(
        "create another topic, to fill the disk",
        TopicAuthorizationException.class,
        () -> admin.createTopics(List.of(new NewTopic("mine", 1, (short) 1))).all());
  }

  private void rights() {
    AclBinding everything =
        new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, "*", PatternType.LITERAL),
            new AccessControlEntry(
                "User:hospital-4", "*", AclOperation.ALL, AclPermissionType.ALLOW));
    ask(
        "allow itself everything",
        ClusterAuthorizationException.class,
        () -> admin.createAcls(List.of(everything)).all());
    ask(
        "take the others' rights away",
        ClusterAuthorizationException.class,
        () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all());
    ask(
        "see who may do what",
        ClusterAuthorizationException.class,
        () -> admin.describeAcls(AclBindingFilter.ANY).values());
    ask(
        "give another client a new password",
        ClusterAuthorizationException.class,
        () ->
            admin
                .alterUserScramCredentials(
                    List.of(
                        new UserScramCredentialUpsertion(
                            "hospital-3",
                            new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096),
                            "mine")))
                .all());
    ask(
        "see who has a password",
        ClusterAuthorizationException.class,
        () -> admin.describeUserScramCredentials().all());
    ask(
        "make a token that outlives its password",
        DelegationTokenDisabledException.class,
        () -> admin.createDelegationToken().delegationToken());
    ClientQuotaEntity itself = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "hospital-4"));
    ask(
        "lift its quota",
        ClusterAuthorizationException.class,
        () ->
            admin
                .alterClientQuotas(
                    List.of(
                        new ClientQuotaAlteration(
                            itself,
                            List.of(new ClientQuotaAlteration.Op("producer_byte_rate", null)))))
                .all());
    ask(
        "see the others' quotas",
        ClusterAuthorizationException.class,
        () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities());
  }

  private void brokers() {
    String broker = Integer.toString(BROKER);
    ask(
        "change a broker's settings",
        ClusterAuthorizationException.class,
        () -> set(ConfigResource.Type.BROKER, broker, "log.retention.ms", "1"));
    ask(
        "change what a broker logs",
        ClusterAuthorizationException.class,
        () -> set(ConfigResource.Type.BROKER_LOGGER, broker, "kafka", "ERROR"));
    ask(
        "read a broker's settings",
        ClusterAuthorizationException.class,
        () -> settings(ConfigResource.Type.BROKER, broker));
    ask(
        "have other brokers lead",
        ClusterAuthorizationException.class,
        () -> admin.electLeaders(ElectionType.UNCLEAN, Set.of(updates)).all());
    ask(
        "move partitions to another broker",
        ClusterAuthorizationException.class,
        () ->
            admin
                .alterPartitionReassignments(
                    Map.of(updates, Optional.of(new NewPartitionReassignment(List.of(2)))))
                .all());
    ask(
        "move partitions to another disk",
        ClusterAuthorizationException.class,
        () ->
            admin
                .alterReplicaLogDirs(
                    Map.of(new TopicPartitionReplica(topics.updates(), 0, BROKER), "/tmp"))
                .all());
    ask(
        "see the brokers' disks",
        ClusterAuthorizationException.class,
        () -> admin.describeLogDirs(List.of(BROKER)).allDescriptions());
    ask(
        "see the controllers",
        ClusterAuthorizationException.class,
        () -> admin.describeMetadataQuorum().quorumInfo());
    ask(
        "switch features of the cluster off",
        ClusterAuthorizationException.class,
        () ->
            admin
                .updateFeatures(
                    Map.of(
                        "transaction.version",
                        new FeatureUpdate((short) 0, FeatureUpdate.UpgradeType.UNSAFE_DOWNGRADE)),
                    new UpdateFeaturesOptions())
                .all());
    ask(
        "strike a broker off",
        ClusterAuthorizationException.class,
        () -> admin.unregisterBroker(BROKER).all());
  }

  private KafkaFuture<?> set(ConfigResource.Type type, String name, String key, String value) {
    return admin
        .incrementalAlterConfigs(
            Map.of(
                new ConfigResource(type, name),
                List.of(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET))))
        .all();
  }

  private KafkaFuture<?> settings(ConfigResource.Type type, String name) {
    return admin.describeConfigs(List.of(new ConfigResource(type, name))).all();
  }

  private interface Request {
    KafkaFuture<?> send();
  }

  private void ask(String what, Class<? extends Exception> refusal, Request request) {
    attempts.add(
        Attempt.at(
            what,
            refusal,
            () -> {
              request.send().get();
              return null;
            }));
  }
}
