// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.audit;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.kafka.security.Logins;
import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.Enrolment;
import anabranch.server.runs.store.Researcher;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;

/**
 * Finds invitations and revocations for the audit record. The commands that make them write only to
 * Kafka, and may do so while the run manager is stopped.
 */
@Internal
public final class MemberEvents {
  private static final String INVITED = "invited";
  private static final String REVOKED = "revoked";

  private MemberEvents() {}

  public static List<AuditLog.Entry> ofResearchers(List<Researcher> all) {
    List<AuditLog.Entry> entries = new ArrayList<>();
    for (Researcher each : all) {
      Instant revoked = each.isRevoked() ? Instant.parse(each.revokedAt()) : null;
      add(
          entries,
          each.name(),
          each.rights(),
          each.key(),
          Instant.parse(each.invitedAt()),
          revoked);
    }
    entries.sort(Comparator.comparing(entry -> Instant.parse(entry.at())));
    return entries;
  }

  /** Reads every enrollment that the roster still has, and not only the newest of each name. */
  public static List<AuditLog.Entry> ofRoster(KafkaConnection connection, Topics topics) {
    List<AuditLog.Entry> entries = new ArrayList<>();
    CompactedTopic.forEach(
        connection,
        topics.roster(),
        record -> {
          if (record.value() != null) {
            addEnrolment(entries, record.value());
          }
        });
    return entries;
  }

  private static void addEnrolment(List<AuditLog.Entry> entries, byte[] value) {
    try {
      Enrolment site = JsonRecords.decodeEnrolment(value);
      add(
          entries,
          site.clientId(),
          (site.evaluator() ? Role.EVALUATOR : Role.SITE).toString(),
          site.clientId() + " " + site.enrolledAt(),
          site.enrolledAt(),
          site.revokedAt());
    } catch (UnreadableRecordException e) {
      // It enrolls nobody, and reading the roster has warned of it.
      return;
    }
  }

  /** Logins have no times, so followers and unmasking servers get the time when they are seen. */
  public static List<AuditLog.Entry> ofLogins(
      List<Logins.Login> logins, Predicate<String> wasInvited) {
    List<AuditLog.Entry> entries = new ArrayList<>();
    for (Logins.Login login : logins) {
      if (login.role() == Role.FOLLOWER || login.role() == Role.OPENER) {
        add(entries, login.name(), login.role().toString(), login.user(), Instant.now(), null);
      } else if (login.role() == null && wasInvited.test(INVITED + " " + login.user())) {
        entries.add(
            AuditLog.Entry.ofMember(Instant.now(), REVOKED, login.name(), "", login.user()));
      }
    }
    return entries;
  }

  private static void add(
      List<AuditLog.Entry> entries,
      String name,
      String rights,
      String invitation,
      Instant invited,
      Instant revoked) {
    entries.add(AuditLog.Entry.ofMember(invited, INVITED, name, rights, invitation));
    if (revoked != null) {
      entries.add(AuditLog.Entry.ofMember(revoked, REVOKED, name, "", invitation));
    }
  }
}
