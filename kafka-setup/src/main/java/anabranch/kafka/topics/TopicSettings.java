// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import anabranch.protocol.Topic;
import java.util.List;

/**
 * What one topic shall be: a line of the {@link TopicTable}.
 *
 * @param topic which one
 * @param name in Kafka
 * @param partitions how many, at least 1
 * @param replicationFactor copies of each partition, at least 1
 * @param settings configurations, in the order in which people should read them; everything else is
 *     left to the cluster
 */
public record TopicSettings(
    Topic topic, String name, int partitions, int replicationFactor, List<Setting> settings) {

  public TopicSettings {
    settings = List.copyOf(settings);
  }

  List<Setting> required() {
    return settings.stream().filter(Setting::required).toList();
  }

  List<String> tuningKeys() {
    return settings.stream().filter(setting -> !setting.required()).map(Setting::key).toList();
  }

  TopicSettings without(Setting setting) {
    List<Setting> rest = settings.stream().filter(other -> !other.equals(setting)).toList();
    return new TopicSettings(topic, name, partitions, replicationFactor, rest);
  }
}
