// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.ResourcePatternFilter;

/**
 * Lists a cluster's ACLs under the principals with which they were created. Confluent Cloud lists
 * {@code User:sa-...} under a numeric id, unless it is asked for {@code UserV2:*}.
 */
record AclListing(Admin admin, ClusterCalls calls) {

  private static final String V2 = "UserV2:";

  /**
   * @param wanted if these have numeric ids themselves, the listing keeps such ids
   */
  Collection<AclBinding> all(Collection<AclBinding> wanted) {
    Collection<AclBinding> listed = list(AclBindingFilter.ANY);
    if (listed.stream().noneMatch(AclListing::isNumeric)
        || wanted.stream().anyMatch(AclListing::isNumeric)) {
      return listed;
    }
    List<AclBinding> named = byResourceIds();
    return named.isEmpty()
        ? listed
        : Stream.concat(listed.stream().filter(rule -> !isNumeric(rule)), named.stream())
            .distinct()
            .toList();
  }

  /** Empty on any other cluster. */
  private List<AclBinding> byResourceIds() {
    AccessControlEntryFilter users =
        new AccessControlEntryFilter(V2 + "*", null, AclOperation.ANY, AclPermissionType.ANY);
    try {
      return list(new AclBindingFilter(ResourcePatternFilter.ANY, users)).stream()
          .map(AclListing::asUser)
          .toList();
    } catch (TopicSetupException e) {
      if (RefusedTuning.isRefusal(e)) {
        return List.of();
      }
      throw e;
    }
  }

  private Collection<AclBinding> list(AclBindingFilter filter) {
    return calls.await(admin.describeAcls(filter).values(), "listing ACLs");
  }

  private static boolean isNumeric(AclBinding rule) {
    return rule.entry().principal().matches("User:\\d+");
  }

  private static AclBinding asUser(AclBinding rule) {
    AccessControlEntry entry = rule.entry();
    return new AclBinding(
        rule.pattern(),
        new AccessControlEntry(
            entry.principal().replaceFirst("^" + V2, "User:"),
            entry.host(),
            entry.operation(),
            entry.permissionType()));
  }
}
