// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonIgnore;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import org.apache.flink.configuration.MemorySize;

/**
 * One invitation of a researcher or viewer. Runs belong to the name, so they outlast it.
 *
 * @param key the public key that signs its requests, in hexadecimal
 * @param principal of its Kafka login, as {@code User:name}
 * @param sites the only sites whose runs it sees; empty for all
 * @param maxQueued how many of its runs may be unfinished or suspended
 * @param maxBytes of one submission with its initial model
 * @param revokedAt null while it is valid
 */
@Internal
public record Researcher(
    String name,
    Role role,
    String key,
    String principal,
    List<String> sites,
    int maxQueued,
    long maxBytes,
    String invitedAt,
    String revokedAt) {

  /** Whoever has the server's folder, its dashboard token or its Kafka login. */
  public static final String OPERATOR = "operator";

  /** The audit record's name for the run manager itself. */
  public static final String SERVER = "server";

  public Researcher {
    Objects.requireNonNull(name, "name");
    Objects.requireNonNull(role, "role");
    Objects.requireNonNull(key, "key");
    Objects.requireNonNull(invitedAt, "invitedAt");
    sites = List.copyOf(sites);
  }

  /** Whether a researcher can have this name. The others stand for the operator and the server. */
  public static boolean mayBeNamed(String name) {
    return !name.equalsIgnoreCase(OPERATOR) && !name.equalsIgnoreCase(SERVER);
  }

  @JsonIgnore
  public boolean isRevoked() {
    return revokedAt != null;
  }

  public Researcher revoked(Instant at) {
    return new Researcher(
        name, role, key, principal, sites, maxQueued, maxBytes, invitedAt, at.toString());
  }

  public boolean sees(String site) {
    return sites.isEmpty() || sites.contains(site);
  }

  public boolean sees(Run run) {
    return sees(run.definition()) && !run.isTentative();
  }

  /** Whoever has submitted a run has had its inputs, even if their sites are no longer known. */
  public boolean sees(RunDefinition run) {
    Lineage all = run.allSites();
    return all.sites().stream().allMatch(this::sees)
        && (!all.incomplete() || sites.isEmpty() || name.equals(run.submitter()));
  }

  public boolean owns(Run run) {
    return role == Role.RESEARCHER && name.equals(run.definition().submitter());
  }

  /** The role with its limits, for people. */
  public String rights() {
    return role
        + (sites.isEmpty() ? "" : " for " + String.join(", ", sites))
        + (role == Role.VIEWER
            ? ""
            : ", with up to %d queued runs of %s each"
                .formatted(maxQueued, new MemorySize(maxBytes)));
  }
}
