// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.CreateTopicsResult;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnsupportedVersionException;

/**
 * Finds the tuning settings that a cluster refuses or ignores. Vendors word their errors
 * differently, so it sends validate-only requests instead of parsing the message.
 */
record RefusedTuning(Admin admin, ClusterCalls calls) {

  /** A policy may demand one tuning setting, and refuse every request until that is included. */
  private static final int PASSES = 2;

  /** Whether the cluster has rejected a request because of its settings. */
  static boolean isRefusal(TopicSetupException failure) {
    return failure.getCause() instanceof PolicyViolationException
        || failure.getCause() instanceof InvalidRequestException
        || failure.getCause() instanceof UnsupportedVersionException
        // Some errors about other things are subclasses of this one.
        || failure.getCause() != null
            && failure.getCause().getClass() == InvalidConfigurationException.class;
  }

  static NewTopic request(String name, TopicSettings topic, List<Setting> settings) {
    return new NewTopic(name, topic.partitions(), (short) topic.replicationFactor())
        .configs(settings.stream().collect(Collectors.toMap(Setting::key, Setting::value)));
  }

  /** The required settings of a missing topic, and all tuning that the cluster accepts. */
  List<Setting> accepted(TopicSettings topic) {
    return accepted(topic.name(), topic);
  }

  private List<Setting> accepted(String name, TopicSettings topic) {
    List<Setting> accepted = new ArrayList<>(topic.required());
    for (int pass = 0; pass < PASSES; pass++) {
      for (Setting setting : topic.settings()) {
        if (!accepted.contains(setting)) {
          accepted.add(setting);
          if (!isValid(name, topic, accepted)) {
            accepted.remove(setting);
          }
        }
      }
    }
    return accepted;
  }

  /** The required setting without which the cluster would create a missing topic. */
  Optional<Setting> refusedRequirement(TopicSettings topic) {
    if (isValid(topic.name(), topic, accepted(topic))) {
      return Optional.empty();
    }
    return topic.required().stream()
        .filter(setting -> isValid(topic.name(), topic, accepted(topic.without(setting))))
        .findFirst();
  }

  /**
   * The keys that the cluster would refuse or ignore for an existing topic; none if it does not
   * tell.
   */
  List<String> refusedKeys(TopicSettings topic) {
    // An existing name is rejected before any policy sees it. The job's user may create this one.
    String name = topic.name().substring(0, topic.name().lastIndexOf('.') + 1) + "doctor";
    try {
      List<Setting> accepted =
          isValid(name, topic, topic.settings()) ? topic.settings() : accepted(name, topic);
      CreateTopicsResult answer = validate(name, topic, accepted);
      if (calls.refusal(answer.all(), doing(topic)).isPresent()) {
        return List.of();
      }
      List<Setting> ignored = ignored(answer.config(name), topic);
      return topic.settings().stream()
          .filter(setting -> !accepted.contains(setting) || ignored.contains(setting))
          .map(Setting::key)
          .toList();
    } catch (TopicSetupException e) {
      if (e.getCause() instanceof AuthorizationException
          || e.getCause() instanceof TopicExistsException
          || e.getCause() instanceof InvalidReplicationFactorException) {
        return List.of();
      }
      throw e;
    }
  }

  /** The answer has the settings that the topic would get, unless the cluster leaves them out. */
  private List<Setting> ignored(KafkaFuture<Config> answer, TopicSettings topic) {
    Config given;
    try {
      given = calls.await(answer, doing(topic));
    } catch (TopicSetupException e) {
      return List.of();
    }
    List<Setting> others =
        topic.settings().stream()
            .filter(
                s -> given.get(s.key()) == null || !s.value().equals(given.get(s.key()).value()))
            .toList();
    // If even the required ones differ, the answer may only show the cluster's defaults.
    return others.stream().anyMatch(Setting::required) ? List.of() : others;
  }

  private boolean isValid(String name, TopicSettings topic, List<Setting> settings) {
    return calls.refusal(validate(name, topic, settings).all(), doing(topic)).isEmpty();
  }

  private CreateTopicsResult validate(String name, TopicSettings topic, List<Setting> settings) {
    return admin.createTopics(
        List.of(request(name, topic, settings)), new CreateTopicsOptions().validateOnly(true));
  }

  private static String doing(TopicSettings topic) {
    return "validating the settings of " + topic.name();
  }
}
