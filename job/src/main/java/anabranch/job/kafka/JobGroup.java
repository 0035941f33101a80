// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.MemberDescription;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;

/**
 * Who is in the consumer group by which jobs agree on who runs a federation. Members go by the id
 * of their Flink job; a submission that wants to take over goes by a name of its own.
 */
final class JobGroup implements AutoCloseable {

  private static final String SUCCESSOR = "take-over-";

  private final String group;
  private final Admin admin;

  /**
   * @param clientProperties what any Kafka client needs to connect
   */
  JobGroup(Topics topics, Properties clientProperties) {
    group = topics.jobGroup();
    admin = Admin.create(clientProperties);
  }

  /** The name of a member that asks for the federation. */
  static String successor(String unique) {
    return SUCCESSOR + unique;
  }

  static boolean isSuccessor(MemberDescription member) {
    return member.groupInstanceId().filter(id -> id.startsWith(SUCCESSOR)).isPresent();
  }

  static boolean isOf(String job, MemberDescription member) {
    return member.groupInstanceId().filter(job::equals).isPresent();
  }

  static boolean hasLease(MemberDescription member) {
    return !member.assignment().topicPartitions().isEmpty();
  }

  /** What people are told of a member. */
  static String describe(MemberDescription member) {
    String who =
        isSuccessor(member)
            ? "a submission with --take-over"
            : "Flink job " + member.groupInstanceId().orElse("?");
    return "%s on %s".formatted(who, member.host());
  }

  /**
   * Some member for which this holds.
   *
   * @throws KafkaException if no broker tells
   */
  Optional<MemberDescription> member(Predicate<MemberDescription> wanted) {
    try {
      return admin
          .describeConsumerGroups(List.of(group))
          .describedGroups()
          .get(group)
          .get()
          .members()
          .stream()
          .filter(wanted)
          .findFirst();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof GroupIdNotFoundException) {
        return Optional.empty();
      }
      throw new KafkaException("cannot list the members of group " + group, e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new KafkaException("interrupted while checking for another running job", e);
    }
  }

  @Override
  public void close() {
    admin.close();
  }
}
