// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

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
          "Name of the federation, out of which the names of its topics and transactional ids are made.");
  static final ConfigKey<Long> SEED =
      TABLE.key(
          "seed",
          new WholeNumber(Long.MIN_VALUE, Long.MAX_VALUE),
          "42",
          "Everything that is drawn follows from it, cohorts first: same seed, same draws.");

  static final ConfigKey<Auth> AUTH =
      TABLE.key(
          "auth",
          new Choice<>(Auth.class),
          "open",
          "Who is taken for a client: `open` takes whoever may write to its topics, under any name;"
              + " `signed` takes what is signed with the key that `./anabranch clients enrol` gave the"
              + " name to.");

  static final ConfigKey<String> KAFKA_BOOTSTRAP_SERVERS =
      TABLE.required(
          "kafka.bootstrap-servers",
          Text.of("[^\\s,]+:\\d{1,5}(,[^\\s,]+:\\d{1,5})*", "host:port, several with commas"),
          "Where Kafka clients connect first.");
  static final ConfigKey<Map<String, String>> KAFKA_PROPERTIES =
      TABLE.key(
          "kafka.properties",
          new TextMap(),
          "{}",
          "Passed to every Kafka client as they are: security above all, such as"
              + " `security.protocol: SASL_SSL`.");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_CLIENTS =
      TABLE.key(
          "kafka.users.clients",
          USERS,
          "none",
          "Who trains, as the brokers know them: `./anabranch topics create --acls` allows them to send"
              + " check-ins and updates and to read plans and model, and nothing else. `User:*` is"
              + " everybody who can log in; see [security.md](security.md).");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_JOB =
      TABLE.key(
          "kafka.users.job",
          USERS,
          "none",
          "The user of the Flink job, who alone reads every update and publishes.");
  static final ConfigKey<Optional<List<String>>> KAFKA_USERS_OPERATORS =
      TABLE.key(
          "kafka.users.operators",
          USERS,
          "none",
          "Who initialises the model, exports it and looks at reports.");
  static final ConfigKey<Long> KAFKA_REPLICATION_FACTOR =
      TABLE.key(
          "kafka.replication-factor",
          new WholeNumber(1, 100),
          "1",
          "copies",
          "Of every topic. 1 fits a single broker; use 3 where data must survive one.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_UPDATES =
      TABLE.key(
          "kafka.partitions.updates",
          new WholeNumber(1, 10_000),
          "4",
          "partitions",
          "Of the topic of client updates: the most subtasks that can read and decode it.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_MODEL =
      TABLE.key(
          "kafka.partitions.model",
          new WholeNumber(1, 10_000),
          "4",
          "partitions",
          "Of the topic of model segments, which every client reads.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_DELTAS =
      TABLE.key(
          "kafka.partitions.deltas",
          new WholeNumber(1, 10_000),
          "1",
          "partitions",
          "Of the topic of changes between versions, which every client reads; each partition adds"
              + " some 140 bytes to a version.");
  static final ConfigKey<Long> KAFKA_PARTITIONS_CLIENTS =
      TABLE.key(
          "kafka.partitions.clients",
          new WholeNumber(1, 10_000),
          "1",
          "partitions",
          "Of the topic of check-ins, which are small.");

  static final ConfigKey<Long> MODEL_RING =
      TABLE.key(
          "model.ring",
          new WholeNumber(2, 1_000),
          "4",
          "versions",
          "Versions of a segment that have keys of their own on the model topic: one can be read until as many newer ones are out.");
  static final ConfigKey<Long> MODEL_MAX_EXPONENT_PARAMETERS =
      TABLE.key(
          "model.max-exponent.parameters",
          new WholeNumber(-64, 64),
          Integer.toString(MagnitudeBounds.DEFAULT_PARAMETERS),
          "E of 2^E",
          "An update with a parameter value beyond ±2^E is rejected. Masked and encrypted rounds imply a smaller range, where each step down gains one bit of precision.");
  static final ConfigKey<Long> MODEL_MAX_EXPONENT_BUFFERS =
      TABLE.key(
          "model.max-exponent.buffers",
          new WholeNumber(-64, MagnitudeBounds.DEFAULT_BUFFERS),
          Integer.toString(MagnitudeBounds.DEFAULT_BUFFERS),
          "E of 2^E",
          "The same for buffers, such as BatchNorm statistics. 128 admits every float32 and constant infinities.");

  private FederationKeys() {}
}
