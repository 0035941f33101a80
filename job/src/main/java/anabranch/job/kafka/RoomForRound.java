// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.job.SubmissionException;
import anabranch.protocol.Topics;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.LogDirDescription;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InterruptException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Whether the updates of one round have room in their topic and on the brokers' disks. Where the
 * cluster does not tell, as some managed ones do not, or this user may not ask, nothing is said.
 */
public final class RoomForRound {

  private static final Logger LOG = LoggerFactory.getLogger(RoomForRound.class);
  private static final String LIMIT = "retention.bytes";
  private static final double MEGABYTE = 1e6;

  private RoomForRound() {}

  /**
   * @param client what any Kafka client needs to connect
   * @param bytes that the updates of a round take at most
   * @throws SubmissionException if there can never be so much room, with what would do
   */
  public static void require(Topics topics, Properties client, long bytes) {
    try (Admin admin = Admin.create(client)) {
      requireTopic(admin, topics.updates(), bytes);
      requireDisk(admin, topics.updates(), bytes);
    } catch (ExecutionException | KafkaException e) {
      LOG.debug("cannot check whether the brokers have room for a round", e);
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    }
  }

  private static int partitions(Admin admin, String topic)
      throws ExecutionException, InterruptedException {
    return admin
        .describeTopics(List.of(topic))
        .allTopicNames()
        .get()
        .get(topic)
        .partitions()
        .size();
  }

  private static void requireTopic(Admin admin, String topic, long bytes)
      throws ExecutionException, InterruptedException {
    ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
    Config settings = admin.describeConfigs(List.of(resource)).all().get().get(resource);
    // A managed service may hide the value.
    ConfigEntry entry = settings.get(LIMIT);
    long limit = entry == null || entry.value() == null ? -1 : Long.parseLong(entry.value());
    if (limit < 0) {
      return;
    }
    int partitions = partitions(admin, topic);
    if ((double) limit * partitions < bytes) {
      throw new SubmissionException(
          "%s keeps %,.0f MB (%s is %d for each of %d partitions) and the updates of one round take up to %,.0f MB: raise it to %d or more, or lower cohort.size"
              .formatted(
                  topic,
                  limit * partitions / MEGABYTE,
                  LIMIT,
                  limit,
                  partitions,
                  bytes / MEGABYTE,
                  2 * bytes / partitions));
    }
  }

  private static void requireDisk(Admin admin, String topic, long bytes)
      throws ExecutionException, InterruptedException {
    List<Integer> brokers =
        admin.describeCluster().nodes().get().stream().map(node -> node.id()).toList();
    Collection<Map<String, LogDirDescription>> disks =
        admin.describeLogDirs(brokers).allDescriptions().get().values();
    long all = sum(disks, disk -> disk.totalBytes().orElse(Long.MAX_VALUE));
    long free = sum(disks, disk -> disk.usableBytes().orElse(Long.MAX_VALUE));
    if (all == 0) {
      // A serverless cluster reports no disks.
      return;
    }
    String needed = "the updates of one round take up to %,.0f MB".formatted(bytes / MEGABYTE);
    if (all < bytes) {
      throw new SubmissionException(
          ("the brokers' disks have %,.0f MB in total and %s: add disk space, or lower"
                  + " cohort.size")
              .formatted(all / MEGABYTE, needed));
    }
    if (free < bytes) {
      // What is old may go in time.
      LOG.warn(
          "the brokers' disks have {} MB free and {}: a broker whose disk is full stops."
              + " Lower the retention of {}, or free some space",
          "%,.0f".formatted(free / MEGABYTE),
          needed,
          topic);
    }
  }

  /** At most {@link Long#MAX_VALUE}. */
  private static long sum(
      Collection<Map<String, LogDirDescription>> brokers, Function<LogDirDescription, Long> bytes) {
    Stream<LogDirDescription> disks = brokers.stream().flatMap(broker -> broker.values().stream());
    return (long) disks.mapToDouble(disk -> (double) bytes.apply(disk)).sum();
  }
}
