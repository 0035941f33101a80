// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Addresses;
import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Listed;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.Text;
import anabranch.job.config.ValueType.TextMap;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.udf.aggregation.MagnitudeBounds;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Which federation it is, where its topics lie, and what holds for its model. */
final class FederationKeys {

  /** Who is taken for a client. */
  enum Auth {
    OPEN,
    SIGNED
  }

  static final KeyTable TABLE = new KeyTable();

  private static final ValueType<Optional<List<String>>> USERS =
      new OrWord<>("none", new Listed<>(Text.of("User:[^,;]+", "User:NAME")));

  static final ConfigKey<String> FEDERATION =
      TABLE.required(
          "federation",
          Text.of("[A-Za-z0-9_-]{1,100}", "1 to 100 characters of A-Z a-z 0-9 _ -"),
          "Name of the federation; the prefix of its topics and transactional ids.");
  static final ConfigKey<Long> SEED =
      TABLE.key(
          "seed",
          new WholeNumber(Long.MIN_VALUE, Long.MAX_VALUE),
          "42",
          "Random seed for client sampling and all other non-secret randomness.");

  static final ConfigKey<Auth> AUTH =
      TABLE.key(
          "auth",
          new Choice<>(Auth.class),
          "open",
          "How sites are authenticated. `open` accepts any name; `signed` requires a key"
              + " registered with `invite` or `clients enrol`.");

  static final ConfigKey<String> KAFKA_BOOTSTRAP_SERVERS =
      TABLE.required(
          "kafka.bootstrap-servers", new Addresses(), "Brokers for the initial connection.");
  static final ConfigKey<Map<String, String>> KAFKA_PROPERTIES =
      TABLE.key(
          "kafka.properties",
          new TextMap(),
          "{}",
          "Passed to every Kafka client, for example `security.protocol: SASL_SSL`. Values may"
              + " refer to [secrets](#secrets).");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_CLIENTS =
      TABLE.key(
          "kafka.users.clients",
          USERS,
          "none",
          "Kafka principals of the sites, for `topics create --acls`. `User:*` is every"
              + " authenticated user. See [security](security.md).");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_JOB =
      TABLE.key("kafka.users.job", USERS, "none", "Kafka principal of the Flink job.");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_OPERATORS =
      TABLE.key(
          "kafka.users.operators",
          USERS,
          "none",
          "Kafka principals that may initialize and export the model and read reports.");
  static final ConfigKey<Map<String, String>> KAFKA_PRINCIPALS =
      TABLE.key(
          "kafka.principals",
          new TextMap(),
          "{}",
          "[Kafka principals](security.md#principals) of sites and unmasking servers by their"
              + " names, for example `hospital-1: User:sa-4f7k2`. They count as `kafka.users.clients`.");
  static final ConfigKey<Long> KAFKA_REPLICATION_FACTOR =
      TABLE.key(
          "kafka.replication-factor",
          new WholeNumber(1, 100),
          "1",
          "copies",
          "Replicas of every topic. Use 3 to survive the loss of a broker.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_UPDATES =
      TABLE.key(
          "kafka.partitions.updates",
          new WholeNumber(1, 10_000),
          "4",
          "partitions",
          "Partitions of `<f>.updates`; limits how many subtasks read updates.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_MODEL =
      TABLE.key(
          "kafka.partitions.model",
          new WholeNumber(1, 10_000),
          "4",
          "partitions",
          "Partitions of `<f>.model`.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_DELTAS =
      TABLE.key(
          "kafka.partitions.deltas",
          new WholeNumber(1, 10_000),
          "1",
          "partitions",
          "Partitions of `<f>.deltas`. Each adds about 140 bytes to a version.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_CLIENTS =
      TABLE.key(
          "kafka.partitions.clients",
          new WholeNumber(1, 10_000),
          "1",
          "partitions",
          "Partitions of `<f>.clients`.");

  static final ConfigKey<Long> MODEL_RING =
      TABLE.key(
          "model.ring",
          new WholeNumber(2, 1_000),
          "4",
          "versions",
          "Number of recent versions that stay on `<f>.model`, for a rollback or an export. A"
              + " larger `ring` in `publish` takes precedence.");
  static final ConfigKey<Long> MODEL_MAX_EXPONENT_PARAMETERS =
      TABLE.key(
          "model.max-exponent.parameters",
          new WholeNumber(-64, 64),
          Integer.toString(MagnitudeBounds.DEFAULT_PARAMETERS),
          "E of 2^E",
          "Updates with a parameter value beyond ±2^E are rejected. Masked and encrypted"
              + " rounds have a [smaller range](secure-aggregation.md#ranges) by default.");
  static final ConfigKey<Long> MODEL_MAX_EXPONENT_BUFFERS =
      TABLE.key(
          "model.max-exponent.buffers",
          new WholeNumber(-64, MagnitudeBounds.DEFAULT_BUFFERS),
          Integer.toString(MagnitudeBounds.DEFAULT_BUFFERS),
          "E of 2^E",
          "The same for buffers, such as BatchNorm statistics. 128 admits every float32 and constant infinities.");

  private FederationKeys() {}
}
