// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.topics.TopicSetup;
import anabranch.local.LocalFederation;
import anabranch.protocol.Topics;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;

/**
 * A federation to which the recorded updates fit, on the broker and the cluster of this JVM. All
 * have one name, because plan ids depend on it, so there is one at a time.
 */
public final class RecordedFederation {

  /** Time that ten rounds never take. */
  public static final Duration PATIENCE = Duration.ofMinutes(5);

  /** Its topics. */
  public static final Topics TOPICS = new Topics("demo");

  private static final List<String> SETTINGS =
      List.of(
          "federation=" + TOPICS.federation(),
          "kafka.partitions.updates=3",
          "kafka.partitions.model=2",
          "kafka.partitions.deltas=3",
          // Plans come soon, and a round ends by quorum, never by its deadline.
          "checkpoint.interval=100ms",
          "round.deadline=10min",
          "cohort.size=" + RecordedUpdates.CLIENTS);

  private RecordedFederation() {}

  /** Its settings, followed by others, which win. */
  public static String[] settings(String... more) {
    return Stream.concat(SETTINGS.stream(), Stream.of(more)).toArray(String[]::new);
  }

  /** Begins anew with version 0 and no job. */
  public static LocalFederation prepare(String... more) throws Exception {
    return prepare(RecordedModel.THREE_BLOCKS, more);
  }

  /** The same with a model of the same blocks. */
  public static LocalFederation prepare(RecordedModel model, String... more) throws Exception {
    deleteTopics();
    return of(model, more).shared().prepare();
  }

  /** Begins on a broker that runs elsewhere and has no federation. */
  public static LocalFederation prepareOn(String bootstrapServers) throws Exception {
    return of(RecordedModel.THREE_BLOCKS).on(bootstrapServers).prepare();
  }

  private static LocalFederation.Builder of(RecordedModel model, String... more) {
    return LocalFederation.of(settings(more)).model(ring -> model.manifest(), model.initial());
  }

  /** Leaves nothing on the broker of what an earlier test did. */
  public static void deleteTopics() {
    try (TopicSetup setup = TopicSetup.connect(LocalBroker.shared().bootstrapServers())) {
      setup.delete(TOPICS);
    }
  }
}
