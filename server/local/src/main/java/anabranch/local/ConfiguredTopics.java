// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.config.FederationConfig;
import anabranch.job.config.KafkaConfig;
import anabranch.job.config.TopicsConfig;
import anabranch.kafka.topics.TopicParameters;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicTable;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import java.util.List;

/** The topics that a configuration asks for. Every command takes them from here. */
public final class ConfiguredTopics {

  private ConfiguredTopics() {}

  public static List<TopicSettings> of(FederationConfig config) {
    return of(config, config.topics(), config.kafka().replicationFactor());
  }

  @Internal
  public static List<TopicSettings> of(
      FederationConfig config, Topics names, int replicationFactor) {
    KafkaConfig.Partitions partitions = config.kafka().partitions();
    TopicsConfig topics = config.kafka().topics();
    return TopicTable.of(
        names,
        TopicParameters.cluster()
            .withPartitions(
                partitions.clients(), partitions.updates(), partitions.model(), partitions.deltas())
            .withReplicationFactor(replicationFactor)
            .withRetention(
                topics.updatesRetention(), topics.rejectedRetention(), topics.roundsRetention())
            .withDeltasRetention(config.downlink().retention()),
        topics.overrides());
  }
}
