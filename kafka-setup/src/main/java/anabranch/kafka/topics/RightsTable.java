// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import static org.apache.kafka.common.acl.AclOperation.CREATE;
import static org.apache.kafka.common.acl.AclOperation.DELETE;
import static org.apache.kafka.common.acl.AclOperation.DESCRIBE;
import static org.apache.kafka.common.acl.AclOperation.DESCRIBE_CONFIGS;
import static org.apache.kafka.common.acl.AclOperation.READ;
import static org.apache.kafka.common.acl.AclOperation.WRITE;
import static org.apache.kafka.common.resource.PatternType.LITERAL;
import static org.apache.kafka.common.resource.PatternType.PREFIXED;
import static org.apache.kafka.common.resource.ResourceType.CLUSTER;
import static org.apache.kafka.common.resource.ResourceType.GROUP;
import static org.apache.kafka.common.resource.ResourceType.TOPIC;
import static org.apache.kafka.common.resource.ResourceType.TRANSACTIONAL_ID;

import anabranch.protocol.Topic;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.Topics;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.resource.Resource;
import org.apache.kafka.common.resource.ResourcePattern;

/**
 * What each party has to be allowed, and no more. On topics it follows from {@link Topic}; a client
 * needs nothing else. {@code docs/topics.md} shows the same table; a test has a whole federation
 * run with these rights, and use each of them.
 */
public final class RightsTable {

  private static final String FOR_THE_DOCTOR = "`anabranch doctor`";

  private RightsTable() {}

  /** The rights of a party, those on topics first. */
  public static List<Right> of(Topics topics, Party party) {
    List<Right> rights = new ArrayList<>();
    for (Topic topic : Topic.values()) {
      ResourcePattern named = new ResourcePattern(TOPIC, topics.of(topic), LITERAL);
      if (topic.isReadBy(party)) {
        rights.add(new Right(READ, named, topic.carries()));
      }
      if (topic.isWrittenBy(party)) {
        rights.add(new Right(WRITE, named, topic.carries()));
      }
    }
    rights.addAll(
        switch (party) {
          case CLIENT -> List.of();
          case JOB -> ofJob(topics);
          case OPERATOR -> ofOperator(topics);
        });
    return rights;
  }

  private static List<Right> ofJob(Topics topics) {
    ResourcePattern trial = new ResourcePattern(TOPIC, topics.doctor(), LITERAL);
    ResourcePattern cluster = new ResourcePattern(CLUSTER, Resource.CLUSTER_NAME, LITERAL);
    return List.of(
        new Right(
            WRITE,
            new ResourcePattern(TRANSACTIONAL_ID, topics.jobTransactions(), PREFIXED),
            "publishing, and aborting an earlier job's transactions"),
        new Right(
            READ, new ResourcePattern(GROUP, topics.offsetsGroup(), LITERAL), "committing offsets"),
        new Right(
            READ,
            new ResourcePattern(GROUP, topics.jobGroup(), LITERAL),
            "locking out a second job"),
        new Right(
            WRITE,
            new ResourcePattern(TRANSACTIONAL_ID, topics.doctorTransaction(), LITERAL),
            FOR_THE_DOCTOR + ": test transaction"),
        new Right(CREATE, trial, FOR_THE_DOCTOR + ": broker clock check"),
        new Right(WRITE, trial, "the same check"),
        new Right(DELETE, trial, "the same check"),
        new Right(DESCRIBE_CONFIGS, all(topics), FOR_THE_DOCTOR + ": topic settings"),
        new Right(DESCRIBE_CONFIGS, cluster, FOR_THE_DOCTOR + ": broker settings"),
        new Right(DESCRIBE, cluster, FOR_THE_DOCTOR + ": ACLs"));
  }

  private static List<Right> ofOperator(Topics topics) {
    return List.of(
        new Right(
            WRITE,
            new ResourcePattern(TRANSACTIONAL_ID, topics.initialTransaction(), LITERAL),
            "`anabranch model init`"),
        new Right(DESCRIBE, all(topics), "`anabranch topics describe`"),
        new Right(DESCRIBE_CONFIGS, all(topics), "`anabranch topics describe`"));
  }

  /** No other federation's topics begin so, since no name has a dot. */
  private static ResourcePattern all(Topics topics) {
    return new ResourcePattern(TOPIC, topics.federation() + ".", PREFIXED);
  }
}
