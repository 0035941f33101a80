// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.login.OAuthClientHandler;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;

/**
 * Brokers and topics.
 *
 * @param bootstrapServers {@code host:port}, several with commas
 * @param properties further properties of every Kafka client, security above all
 * @param users who may take part as what, each as {@code User:name}; a party that nobody is named
 *     for is left out
 * @param replicationFactor copies of every topic, at least 1
 * @param partitions of the topics that have several
 * @param topics their retention and overridden settings
 * @param principals by the name of a site or unmasking server, where it is not {@code User:name}
 */
public record KafkaConfig(
    String bootstrapServers,
    Map<String, String> properties,
    Map<Party, List<String>> users,
    int replicationFactor,
    Partitions partitions,
    TopicsConfig topics,
    Map<String, String> principals) {

  public KafkaConfig {
    properties = Map.copyOf(properties);
    users = Map.copyOf(users);
    principals = Map.copyOf(principals);
  }

  /** The principal of a site or unmasking server; empty if the clients do not include it. */
  @Internal
  public Optional<String> principalOf(String name) {
    if (principals.containsKey(name)) {
      return Optional.of(principals.get(name));
    }
    List<String> clients = users.getOrDefault(Party.CLIENT, List.of());
    return Optional.of("User:" + name)
        .filter(own -> !principals.containsValue(own))
        .filter(own -> clients.contains(own) || clients.contains("User:*"));
  }

  /** The same cluster through another of its listeners. */
  KafkaConfig through(String address, Map<String, String> login) {
    Map<String, String> all = new HashMap<>(properties);
    all.putAll(login);
    return new KafkaConfig(address, all, users, replicationFactor, partitions, topics, principals);
  }

  /** Omits the properties, which may hold secrets. */
  @Override
  public String toString() {
    return bootstrapServers;
  }

  /** Partitions of the topics whose load grows with the clients or the model, each at least 1. */
  public record Partitions(int updates, int model, int deltas, int clients) {}

  /** What any Kafka client needs to connect; a new object, for the caller to add to. */
  public Properties clientProperties() {
    Properties client = new Properties();
    client.putAll(properties);
    client.setProperty("bootstrap.servers", bootstrapServers);
    return OAuthClientHandler.addTo(client);
  }
}
