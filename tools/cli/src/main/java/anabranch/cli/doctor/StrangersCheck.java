// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.client.invitation.LocalLogin;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.RosterTopic;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.broker.JobListener;
import anabranch.kafka.topics.RightsState;
import anabranch.protocol.message.Enrolment;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.errors.AuthorizationException;

/**
 * What others could do to the federation. Who may write where only the job writes, or has its
 * transactional ids or its groups, can stop it or set the model to what he likes; who may read the
 * updates sees every client's. A job runs like this all the same, so all of it is a warning.
 */
final class StrangersCheck implements Check {

  private static final String PAGE = "see docs/security.md";
  private static final String WHO =
      "set kafka.users.clients, kafka.users.job and kafka.users.operators";
  private static final String OPEN_BY_DEFAULT = "allow.everyone.if.no.acl.found";
  private static final int SHOWN = 5;

  @Override
  public String name() {
    return "strangers";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    KafkaProbe kafka = examination.kafka();
    Problems problems = new Problems();
    if (kafka.hasAuthorizer()) {
      examineRights(examination, problems);
    } else {
      problems.warning(
          "the brokers have no authorizer: anyone who can reach them can read all updates,"
              + " replace the model and stop the job",
          PAGE);
    }
    examineBrokers(kafka, problems);
    return problems.orOk(name(), "no excess ACLs and no unencrypted listeners");
  }

  private static void examineRights(Examination examination, Problems problems)
      throws NotCheckedException {
    if (LocalLogin.find(examination.config().kafka().bootstrapServers()).isPresent()) {
      // With serve --address, invitations decide on the ACLs, and kafka.users does not.
      return;
    }
    RightsState rights = examination.kafka().rights();
    if (examination.config().kafka().users().isEmpty()) {
      problems.warning(
          "the configuration does not name the clients' and the job's Kafka users", WHO);
      return;
    }
    if (!rights.missing().isEmpty()) {
      problems.warning(
          "missing ACLs: " + words(rights.missing()), "run 'anabranch topics create --acls'");
    }
    if (!rights.beyond().isEmpty()) {
      problems.warning(
          "excess ACLs: " + words(rights.beyond()),
          "remove them with kafka-acls.sh --remove, or add the user to kafka.users.* or kafka.principals");
    }
    examineRevoked(examination, rights, problems);
  }

  private static void examineRevoked(Examination examination, RightsState rights, Problems problems)
      throws NotCheckedException {
    FederationConfig config = examination.config();
    if (!config.signed()
        || !examination.kafka().descriptions().containsKey(config.topics().roster())) {
      return;
    }
    KafkaConnection connection =
        new KafkaConnection(config.kafka().bootstrapServers(), config.kafka().properties());
    Collection<Enrolment> roster;
    try {
      roster = new RosterTopic(connection, config.topics()).read().values();
    } catch (AuthorizationException e) {
      return; // the check of permissions reports it
    }
    Set<String> granted =
        rights.wanted().stream()
            .filter(rule -> !rights.missing().contains(rule))
            .map(rule -> rule.entry().principal())
            .collect(Collectors.toSet());
    for (Enrolment site : roster) {
      config
          .kafka()
          .principalOf(site.clientId())
          .filter(principal -> site.revokedAt() != null && granted.contains(principal))
          .ifPresent(principal ->
              problems.warning(
                  "%s is revoked, but %s still has ACLs".formatted(site.clientId(), principal),
                  "delete it from kafka.principals or kafka.users.clients, and run 'anabranch topics create --acls --correct'"));
    }
  }

  private static String words(List<AclBinding> rules) {
    String shown = String.join(", ", rules.stream().limit(SHOWN).map(RightsState::words).toList());
    return rules.size() > SHOWN ? shown + " and %d more".formatted(rules.size() - SHOWN) : shown;
  }

  private static void examineBrokers(KafkaProbe kafka, Problems problems)
      throws NotCheckedException {
    for (Map.Entry<Integer, Config> broker : kafka.settings().entrySet()) {
      List<String> open = openDoors(broker.getValue());
      if (!open.isEmpty()) {
        problems.warning(
            "broker %d accepts clients without encryption at %s: their traffic can be read"
                    .formatted(broker.getKey(), String.join(", ", open))
                + " and modified in transit",
            PAGE);
      }
      // Its value is not told: brokers hide what they do not know themselves.
      if (broker.getValue().get(OPEN_BY_DEFAULT) != null) {
        problems.warning(
            "broker %d has %s, which may open resources without ACLs to everyone"
                .formatted(broker.getKey(), OPEN_BY_DEFAULT),
            "remove that setting");
      }
      ConfigEntry makesTopics = broker.getValue().get("auto.create.topics.enable");
      if (makesTopics != null && "true".equals(makesTopics.value())) {
        problems.warning(
            "broker %d creates topics automatically, with settings that can lose the model"
                .formatted(broker.getKey()),
            "set auto.create.topics.enable=false");
      }
    }
  }

  /** Listeners whose protocol is PLAINTEXT or SASL_PLAINTEXT, except that of the own jobs. */
  private static List<String> openDoors(Config settings) {
    Map<String, String> protocols = new HashMap<>();
    for (String entry : words(settings, "listener.security.protocol.map")) {
      protocols.put(entry.split(":")[0], entry.split(":")[1]);
    }
    return words(settings, "advertised.listeners").stream()
        .filter(door -> !JobListener.isAt(door))
        .filter(door -> {
          String name = door.split(":")[0];
          return protocols.getOrDefault(name, name).endsWith("PLAINTEXT");
        })
        .toList();
  }

  private static List<String> words(Config settings, String key) {
    ConfigEntry entry = settings.get(key);
    return entry == null || entry.value() == null || entry.value().isEmpty()
        ? List.of()
        : List.of(entry.value().split(","));
  }
}
