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

/** What the holder of an invitation may do. No role has more than a client's ACLs here. */
public enum Role {
  /** Trains. */
  SITE,
  /** An unmasking server: reads the model and answers on the updates topic. */
  OPENER,
  /** Only reads the model. */
  FOLLOWER,
  /** A site that only evaluates. It has a site's ACLs, and the roster tells the two apart. */
  EVALUATOR,
  /** Submits, reads and exports runs. It has ACLs only on two topics of its own. */
  RESEARCHER,
  /** Reads and exports runs in the same way. */
  VIEWER;

  /** Whether it sends requests to the run manager, and takes no part in any round. */
  @Internal
  public boolean usesRuns() {
    return this == RESEARCHER || this == VIEWER;
  }

  /** Whether it has data, and therefore a signing key. */
  @Internal
  public boolean isSite() {
    return this == SITE || this == EVALUATOR;
  }

  @Internal
  public List<Right> rights(Topics topics) {
    return RightsTable.of(topics, Party.CLIENT).stream()
        .filter(right -> isSite() || !usesRuns() && allows(right, topics))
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
