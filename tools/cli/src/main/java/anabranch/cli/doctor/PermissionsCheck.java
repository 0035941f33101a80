// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.protocol.Topic;
import anabranch.protocol.Topics;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;

/**
 * Whether the job may do all that it does, as the user of {@code kafka.properties}. A missing right
 * shows late: on the rejected topic with the first bad record, on the group with the first
 * checkpoint.
 */
final class PermissionsCheck implements Check {

  @Override
  public String name() {
    return "permissions";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    KafkaProbe kafka = examination.kafka();
    Topics topics = examination.config().topics();
    if (!kafka.hasAuthorizer()) {
      return Finding.ok(name(), "the brokers have no authorizer: all operations are allowed");
    }
    Problems problems = new Problems();
    Set<String> unseen = new TreeSet<>();
    examineTopics(kafka, neededOnTopics(topics), problems, unseen);
    examineGroup(kafka, topics.offsetsGroup(), problems, unseen);
    examineGroup(kafka, topics.jobGroup(), problems, unseen);
    String rest =
        unseen.isEmpty()
            ? ""
            : "; not checked, because they do not exist yet: " + String.join(", ", unseen);
    return problems.orOk(
        name(), "the job has all required permissions on topics and groups" + rest);
  }

  private static Map<String, Set<AclOperation>> neededOnTopics(Topics topics) {
    Map<String, Set<AclOperation>> needed = new LinkedHashMap<>();
    for (Topic topic : Topic.values()) {
      Set<AclOperation> operations = EnumSet.noneOf(AclOperation.class);
      if (topic.isReadBy(Topic.Party.JOB)) {
        operations.add(AclOperation.READ);
      }
      if (topic.isWrittenBy(Topic.Party.JOB)) {
        operations.add(AclOperation.WRITE);
      }
      needed.put(topics.of(topic), operations);
    }
    return needed;
  }

  private static void examineTopics(
      KafkaProbe kafka,
      Map<String, Set<AclOperation>> needed,
      Problems problems,
      Set<String> unseen)
      throws NotCheckedException {
    Map<String, KafkaFuture<TopicDescription>> answers =
        kafka
            .admin()
            .describeTopics(
                needed.keySet(), new DescribeTopicsOptions().includeAuthorizedOperations(true))
            .topicNameValues();
    for (String topic : needed.keySet()) {
      try {
        Set<AclOperation> allowed =
            KafkaProbe.await(answers.get(topic), "describing topic " + topic)
                .authorizedOperations();
        compare("topic", topic, needed.get(topic), allowed, problems);
      } catch (NotCheckedException e) {
        if (e.getCause() instanceof TopicAuthorizationException) {
          compare("topic", topic, needed.get(topic), Set.of(), problems);
        } else if (e.getCause() instanceof UnknownTopicOrPartitionException) {
          unseen.add("topic " + topic);
        } else {
          throw e;
        }
      }
    }
  }

  /** To commit offsets in the group for a trial would disturb a job that runs. */
  private static void examineGroup(
      KafkaProbe kafka, String group, Problems problems, Set<String> unseen)
      throws NotCheckedException {
    Set<AclOperation> needed = EnumSet.of(AclOperation.READ);
    try {
      compare(
          "group",
          group,
          needed,
          KafkaProbe.await(
                  kafka
                      .admin()
                      .describeConsumerGroups(
                          List.of(group),
                          new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true))
                      .describedGroups()
                      .get(group),
                  "describing group " + group)
              .authorizedOperations(),
          problems);
    } catch (NotCheckedException e) {
      if (e.getCause() instanceof GroupAuthorizationException) {
        compare("group", group, needed, Set.of(), problems);
      } else if (e.getCause() instanceof GroupIdNotFoundException) {
        unseen.add("group " + group);
      } else {
        throw e;
      }
    }
  }

  private static void compare(
      String kind,
      String name,
      Set<AclOperation> needed,
      Set<AclOperation> allowed,
      Problems problems)
      throws NotCheckedException {
    if (allowed == null) {
      throw new NotCheckedException("the cluster does not report what a user may do");
    }
    Set<AclOperation> missing = EnumSet.copyOf(needed);
    missing.removeAll(allowed);
    if (!missing.isEmpty()) {
      problems.failed(
          "%s not allowed on %s %s".formatted(missing, kind, name),
          "run 'anabranch topics create --acls', or set another user in kafka.properties");
    }
  }
}
