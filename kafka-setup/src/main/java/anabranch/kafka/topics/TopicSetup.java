// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import anabranch.kafka.topics.TopicState.Condition;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.resource.ResourcePattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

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

  private static final Logger LOG = LoggerFactory.getLogger(TopicSetup.class);

  private final Admin admin;
  private final ClusterCalls calls;
  private final TopicInspection inspection;
  private final RightsInspection rights;
  private final RefusedTuning tuning;

  /** The settings about which {@link #createMissing} has warned. */
  private final Set<String> reported = ConcurrentHashMap.newKeySet();

  TopicSetup(Admin admin, ClusterCalls calls) {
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
    String servers =
        String.valueOf(clientProperties.get(AdminClientConfig.BOOTSTRAP_SERVERS_CONFIG));
    try {
      Admin admin = Admin.create(AdminPatience.withTimeouts(clientProperties));
      return new TopicSetup(
          admin, new ClusterCalls(servers, AdminPatience.of(admin, clientProperties)));
    } catch (KafkaException e) {
      Throwable cause = e.getCause() == null ? e : e.getCause();
      throw new ClusterCalls(servers).failure("preparing the connection", cause);
    }
  }

  /**
   * Creates what is missing and changes nothing that exists: where that differs from the table, the
   * state says so. Tuning that the cluster refuses or ignores is reported. Returns when the new
   * topics can be written to.
   */
  public List<TopicState> create(List<TopicSettings> table) {
    Set<String> existing = inspection.existing(table.stream().map(TopicSettings::name).toList());
    Set<String> created =
        createAll(table.stream().filter(t -> !existing.contains(t.name())).toList());
    List<TopicState> states = inspection.states(table);
    return IntStream.range(0, table.size())
        .mapToObj(i ->
            created.contains(table.get(i).name())
                ? states.get(i).refusing(table.get(i).tuningKeys()).as(Condition.CREATED, List.of())
                : withRefusals(states.get(i), table.get(i)))
        .toList();
  }

  /**
   * Like {@link #create}, and then sets the configurations that differ. Numbers of partitions and
   * copies stay as they are, see {@link Difference#correctable}.
   */
  public List<TopicState> createAndCorrect(List<TopicSettings> table) {
    return new TopicCorrection(admin, calls, inspection).correct(table, create(table));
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

  /** Creates the topics that are missing, and warns once of each setting that they do not get. */
  @Internal
  public void createMissing(List<TopicSettings> table) {
    Set<String> existing = existing(table.stream().map(TopicSettings::name).toList());
    List<TopicSettings> missing = table.stream().filter(t -> !existing.contains(t.name())).toList();
    createAll(missing);
    try {
      for (TopicState state : inspection.states(missing)) {
        state.differences().forEach(difference -> warnOnce(state.name(), difference));
      }
    } catch (TopicSetupException e) {
      if (reported.add("")) {
        LOG.warn("cannot check the settings of new topics: {}", e.getMessage());
      }
    }
  }

  private void warnOnce(String topic, Difference difference) {
    if (reported.add(difference.what())) {
      LOG.warn(
          "{}: the broker refuses or ignores {}={} and uses {}. Other new topics may differ too;"
              + " see 'Managed brokers' in docs/topics.md",
          topic,
          difference.what(),
          difference.wanted(),
          difference.found());
    }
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

  /** Deletes all records of topics that have one partition. */
  @Internal
  public void truncate(List<String> names) {
    Map<TopicPartition, RecordsToDelete> all = new HashMap<>();
    // The offset -1 stands for the end.
    names.forEach(name -> all.put(new TopicPartition(name, 0), RecordsToDelete.beforeOffset(-1)));
    calls.await(admin.deleteRecords(all).all(), "deleting records");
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
    // Every call has been waited for, except those that were given up.
    admin.close(Duration.ZERO);
  }

  private Set<String> createAll(List<TopicSettings> missing) {
    Set<String> created = new TopicCreation(admin, calls, tuning).create(missing);
    calls.awaitUntil(() -> inspection.ready(created), "creating topics");
    return created;
  }

  private TopicState withRefusals(TopicState state, TopicSettings wanted) {
    Set<String> keys = new HashSet<>();
    boolean mayBeDrift = false;
    for (Difference difference : state.differences()) {
      if (wanted.tuningKeys().contains(difference.what())) {
        if (difference.found().equals(TopicInspection.UNKNOWN)) {
          keys.add(difference.what());
        } else {
          mayBeDrift = true;
        }
      }
    }
    if (mayBeDrift) {
      keys.addAll(tuning.refusedKeys(wanted));
    }
    return state.refusing(keys);
  }

  /**
   * The topics for which the request was obeyed.
   *
   * @param beaten the error that says that somebody else did it in the meantime, which is as good
   */
  private Set<String> obeyed(
      Map<String, KafkaFuture<Void>> answers, Class<? extends ApiException> beaten, String doing) {
    Set<String> done = new HashSet<>();
    answers.forEach((name, answer) -> {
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
}
