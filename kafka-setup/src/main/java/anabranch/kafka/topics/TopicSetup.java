// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import anabranch.kafka.topics.TopicState.Condition;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.Topics;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.resource.ResourcePattern;

/**
 * Creates a federation's topics on a cluster, compares those that exist with the {@link
 * TopicTable}, and deletes them; and says who may do what with them, as the {@link RightsTable}
 * does. What is about topics returns one state a topic, in the table's order. Every method throws
 * {@link TopicSetupException} when the cluster cannot be asked or refuses.
 *
 * <pre>{@code
 * try (TopicSetup setup = TopicSetup.connect("localhost:9092")) {
 *   setup.create(TopicTable.of(new Topics("demo"), TopicParameters.singleBroker()));
 * }
 * }</pre>
 */
public final class TopicSetup implements AutoCloseable {

  private static final int ANSWER_MILLIS = 10_000;
  private static final int REQUEST_MILLIS = 5_000;

  private final Admin admin;
  private final ClusterCalls calls;
  private final TopicInspection inspection;
  private final RightsInspection rights;
  private final RefusedTuning tuning;

  private TopicSetup(Admin admin, ClusterCalls calls) {
    this.admin = admin;
    this.calls = calls;
    this.inspection = new TopicInspection(admin, calls);
    this.tuning = new RefusedTuning(admin, calls);
    this.rights = new RightsInspection(admin, calls);
  }

  /** Prepares to talk to a cluster without encryption and login. */
  public static TopicSetup connect(String bootstrapServers) {
    return connect(Map.of(AdminClientConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrapServers));
  }

  /**
   * Prepares to talk to a cluster. No connection is made before the first call.
   *
   * @param clientProperties of Kafka's admin client: {@code bootstrap.servers} and, where the
   *     cluster wants them, the security settings
   */
  public static TopicSetup connect(Map<String, ?> clientProperties) {
    Map<String, Object> properties = new HashMap<>();
    properties.put(AdminClientConfig.DEFAULT_API_TIMEOUT_MS_CONFIG, ANSWER_MILLIS);
    properties.put(AdminClientConfig.REQUEST_TIMEOUT_MS_CONFIG, REQUEST_MILLIS);
    properties.putAll(clientProperties);
    ClusterCalls calls =
        new ClusterCalls(
            String.valueOf(properties.get(AdminClientConfig.BOOTSTRAP_SERVERS_CONFIG)));
    try {
      return new TopicSetup(Admin.create(properties), calls);
    } catch (KafkaException e) {
      Throwable cause = e.getCause() == null ? e : e.getCause();
      throw calls.failure("preparing the connection", cause);
    }
  }

  /**
   * Creates what is missing and changes nothing that exists: where that differs from the table, the
   * state says so. Tuning that the cluster refuses is left out and reported. Returns when the new
   * topics can be written to.
   */
  public List<TopicState> create(List<TopicSettings> table) {
    Set<String> existing = inspection.existing(table.stream().map(TopicSettings::name).toList());
    Set<String> created =
        createAll(table.stream().filter(t -> !existing.contains(t.name())).toList());
    return describe(table).stream()
        .map(s -> created.contains(s.name()) ? s.as(Condition.CREATED, List.of()) : s)
        .toList();
  }

  /**
   * Like {@link #create}, and then sets the configurations that differ. Numbers of partitions and
   * copies stay as they are, see {@link Difference#correctable}.
   */
  public List<TopicState> createAndCorrect(List<TopicSettings> table) {
    Map<String, TopicState> before =
        create(table).stream().collect(Collectors.toMap(TopicState::name, s -> s));
    before.values().forEach(this::correct);
    calls.awaitUntil(
        () -> describe(table).stream().allMatch(s -> corrections(s).isEmpty()),
        "changing configurations");
    return describe(table).stream().map(s -> corrected(before.get(s.name()), s)).toList();
  }

  /** Compares the cluster with the table and changes nothing. */
  public List<TopicState> describe(List<TopicSettings> table) {
    List<TopicState> states = inspection.states(table);
    return IntStream.range(0, table.size())
        .mapToObj(i -> withRefusals(states.get(i), table.get(i)))
        .toList();
  }

  /** Deletes the federation's topics with all their records. Returns when they are gone. */
  public List<TopicState> delete(Topics topics) {
    return deleteNamed(
        TopicTable.of(topics, TopicParameters.singleBroker()).stream()
            .map(TopicSettings::name)
            .toList());
  }

  /** Returns those of the topics that exist. */
  @Internal
  public Set<String> existing(List<String> names) {
    return inspection.existing(names);
  }

  /** Whether a topic exists and its first partition has ever been written to. */
  @Internal
  public boolean hasRecords(String name) {
    TopicPartition first = new TopicPartition(name, 0);
    return !existing(List.of(name)).isEmpty()
        && calls
                .await(
                    admin.listOffsets(Map.of(first, OffsetSpec.latest())).partitionResult(first),
                    "reading " + name)
                .offset()
            > 0;
  }

  /** Creates the topics that are missing, without comparing the others. */
  @Internal
  public void createMissing(List<TopicSettings> table) {
    Set<String> existing = existing(table.stream().map(TopicSettings::name).toList());
    createAll(table.stream().filter(topic -> !existing.contains(topic.name())).toList());
  }

  /**
   * Gives these principals their rights, and takes all other rights on the resources away.
   *
   * @param byUser by principal, as {@code User:name}
   */
  @Internal
  public void setRights(Set<ResourcePattern> resources, Map<String, List<Right>> byUser) {
    rights.set(resources, byUser);
  }

  /** Deletes topics with all their records. Returns when they are gone. */
  @Internal
  public List<TopicState> deleteNamed(List<String> names) {
    Set<String> existing = inspection.existing(names);
    Set<String> deleted =
        obeyed(
            admin.deleteTopics(existing).topicNameValues(),
            UnknownTopicOrPartitionException.class,
            "deleting topics");
    calls.awaitUntil(() -> inspection.existing(deleted).isEmpty(), "deleting topics");
    return names.stream()
        .map(n -> TopicState.absent(n, deleted.contains(n) ? Condition.DELETED : Condition.MISSING))
        .toList();
  }

  /**
   * Allows users what the {@link RightsTable} says, and takes away from nobody what he has beyond
   * it. Returns when a broker goes by the new rules.
   *
   * @param users by what they are, each as {@code User:name}; {@code User:*} is everybody
   * @return the rules as they were found
   */
  public RightsState allow(Topics topics, Map<Party, List<String>> users) {
    RightsState found = rights.compare(topics, users);
    if (!found.missing().isEmpty()) {
      calls.await(admin.createAcls(found.missing()).all(), "creating ACLs");
      calls.awaitUntil(() -> rights.compare(topics, users).missing().isEmpty(), "creating ACLs");
    }
    return found;
  }

  /**
   * Takes rules away that are about this federation alone. Wider ones may be another's, and rights
   * on the cluster an administrator's: they stay.
   *
   * @param beyond of a {@link RightsState}
   * @return what was taken away
   */
  public List<AclBinding> takeAway(Topics topics, List<AclBinding> beyond) {
    List<AclBinding> ours =
        beyond.stream().filter(rule -> RightsInspection.isAboutNothingElse(topics, rule)).toList();
    if (!ours.isEmpty()) {
      calls.await(
          admin.deleteAcls(ours.stream().map(AclBinding::toFilter).toList()).all(),
          "deleting ACLs");
    }
    return ours;
  }

  /** Compares who may do what with the {@link RightsTable} and changes nothing. */
  public RightsState describeRights(Topics topics, Map<Party, List<String>> users) {
    return rights.compare(topics, users);
  }

  /** Closes the connection. */
  @Override
  public void close() {
    admin.close();
  }

  private Set<String> createAll(List<TopicSettings> missing) {
    Map<String, KafkaFuture<Void>> answers =
        new LinkedHashMap<>(
            admin
                .createTopics(
                    missing.stream()
                        .map(t -> RefusedTuning.request(t.name(), t, t.settings()))
                        .toList())
                .values());
    for (TopicSettings topic : missing) {
      if (isRefused(answers.get(topic.name()), "creating topics: " + topic.name())) {
        NewTopic reduced = RefusedTuning.request(topic.name(), topic, tuning.accepted(topic));
        answers.putAll(admin.createTopics(List.of(reduced)).values());
      }
    }
    Set<String> created = obeyed(answers, TopicExistsException.class, "creating topics");
    calls.awaitUntil(() -> inspection.ready(created), "creating topics");
    return created;
  }

  private boolean isRefused(KafkaFuture<Void> answer, String doing) {
    try {
      calls.await(answer, doing);
      return false;
    } catch (TopicSetupException e) {
      return RefusedTuning.isRefusal(e);
    }
  }

  private TopicState withRefusals(TopicState state, TopicSettings wanted) {
    boolean tuningDiffers =
        wanted.settings().stream()
            .filter(setting -> !setting.required())
            .anyMatch(
                setting ->
                    state.differences().stream().anyMatch(d -> d.what().equals(setting.key())));
    return tuningDiffers ? state.refusing(tuning.refusedKeys(wanted)) : state;
  }

  /**
   * The topics for which the request was obeyed.
   *
   * @param beaten the error that says that somebody else did it in the meantime, which is as good
   */
  private Set<String> obeyed(
      Map<String, KafkaFuture<Void>> answers, Class<? extends ApiException> beaten, String doing) {
    Set<String> done = new HashSet<>();
    answers.forEach(
        (name, answer) -> {
          try {
            calls.await(answer, "%s: %s".formatted(doing, name));
            done.add(name);
          } catch (TopicSetupException e) {
            if (!beaten.isInstance(e.getCause())) {
              throw e;
            }
          }
        });
    return done;
  }

  private void correct(TopicState topic) {
    List<AlterConfigOp> changes =
        corrections(topic).stream()
            .map(
                d ->
                    new AlterConfigOp(
                        new ConfigEntry(d.what(), d.wanted()), AlterConfigOp.OpType.SET))
            .toList();
    if (!changes.isEmpty()) {
      ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic.name());
      calls.await(
          admin.incrementalAlterConfigs(Map.of(resource, changes)).all(),
          "changing the configuration of " + topic.name());
    }
  }

  private static List<Difference> corrections(TopicState topic) {
    return topic.differences().stream().filter(Difference::correctable).toList();
  }

  private static TopicState corrected(TopicState before, TopicState after) {
    List<Difference> corrections = corrections(before);
    boolean changed = before.condition() == Condition.PRESENT && !corrections.isEmpty();
    return after.as(changed ? Condition.CORRECTED : before.condition(), corrections);
  }
}
