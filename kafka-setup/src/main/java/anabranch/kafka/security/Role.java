// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.security;

import anabranch.kafka.topics.Right;
import anabranch.kafka.topics.RightsTable;
import anabranch.protocol.Internal;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.Topics;
import java.util.List;
import java.util.Locale;
import org.apache.kafka.common.acl.AclOperation;

/** What the holder of an invitation may do. Each role has a subset of a client's ACLs. */
public enum Role {
  /** Trains. */
  SITE,
  /** An unmasking server: reads the model and answers on the updates topic. */
  OPENER,
  /** Only reads the model. */
  FOLLOWER,
  /** A site that only evaluates. It has a site's ACLs, and the roster tells the two apart. */
  EVALUATOR;

  /** Whether it has data, and therefore a signing key. */
  @Internal
  public boolean isSite() {
    return this == SITE || this == EVALUATOR;
  }

  @Internal
  public List<Right> rights(Topics topics) {
    return RightsTable.of(topics, Party.CLIENT).stream()
        .filter(right -> isSite() || allows(right, topics))
        .toList();
  }

  private boolean allows(Right right, Topics topics) {
    String topic = right.resource().name();
    return right.operation() == AclOperation.READ
        ? !topic.equals(topics.receipts())
        : this == OPENER && topic.equals(topics.updates());
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
