// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.errors.TopicExistsException;

/** Creates topics with as much of their tuning as the cluster accepts. */
record TopicCreation(Admin admin, ClusterCalls calls, RefusedTuning tuning) {

  /** Returns the topics that nobody else has created in the meantime. */
  Set<String> create(List<TopicSettings> missing) {
    Map<String, KafkaFuture<Void>> answers =
        admin
            .createTopics(
                missing.stream()
                    .map(t -> RefusedTuning.request(t.name(), t, t.settings()))
                    .toList())
            .values();
    Set<String> created = new HashSet<>();
    for (TopicSettings topic : missing) {
      try {
        if (refusal(topic, answers.get(topic.name())).isPresent()) {
          createWithLess(topic);
        }
        created.add(topic.name());
      } catch (TopicSetupException e) {
        if (!(e.getCause() instanceof TopicExistsException)) {
          throw e;
        }
      }
    }
    return created;
  }

  private void createWithLess(TopicSettings topic) {
    Optional<TopicSetupException> refusal = attempt(topic, tuning.accepted(topic));
    // A service may apply its limits only to real requests, and not when it validates one.
    if (refusal.isPresent() && attempt(topic, topic.required()).isPresent()) {
      throw tuning
          .refusedRequirement(topic)
          .map(setting -> explained(topic, setting, refusal.get()))
          .orElse(refusal.get());
    }
  }

  private Optional<TopicSetupException> attempt(TopicSettings topic, List<Setting> settings) {
    return refusal(
        topic,
        admin.createTopics(List.of(RefusedTuning.request(topic.name(), topic, settings))).all());
  }

  private Optional<TopicSetupException> refusal(TopicSettings topic, KafkaFuture<Void> answer) {
    return calls.refusal(answer, "creating topics: " + topic.name());
  }

  private static TopicSetupException explained(
      TopicSettings topic, Setting setting, TopicSetupException refusal) {
    String advice =
        switch (setting.key()) {
          case "retention.ms" -> "Lower " + retentionKey(topic);
          case "cleanup.policy", "message.timestamp.type" -> "The protocol depends on it";
          default -> "Change it in kafka.topics";
        };
    return new TopicSetupException(
        "%s. It refuses %s=%s. %s"
            .formatted(refusal.getMessage(), setting.key(), setting.value(), advice),
        refusal.getCause());
  }

  private static String retentionKey(TopicSettings topic) {
    return switch (topic.topic()) {
      case ROUNDS -> "kafka.retention.rounds";
      case REJECTED -> "kafka.retention.rejected";
      case DELTAS -> "downlink.retention";
      default -> "kafka.retention.updates";
    };
  }
}
