// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.Invitation;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.RosterTopic;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.protocol.message.Enrolment;
import anabranch.server.runs.gateway.ResearcherRegistry;
import anabranch.server.runs.store.Researcher;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.flink.configuration.MemorySize;
import picocli.CommandLine.Option;

/** The options of {@code invite} for researchers and viewers, and how those are registered. */
final class ResearcherOptions {
  private static final int DEFAULT_QUEUED = 10;
  private static final MemorySize DEFAULT_SUBMISSION = MemorySize.ofMebiBytes(512);

  @Option(
      names = "--sites",
      paramLabel = "NAME",
      split = ",",
      description = "The only sites whose runs a researcher or viewer can use (default: all).")
  private List<String> sites;

  @Option(
      names = "--max-queued",
      paramLabel = "N",
      description = "How many unfinished or suspended runs a researcher may have (default: 10).")
  private Integer maxQueued;

  @Option(
      names = "--max-submission",
      paramLabel = "SIZE",
      converter = MemoryConverter.class,
      description = "Limit on a researcher's upload for one run, with its model (default: 512mb).")
  private MemorySize maxSubmission;

  @Option(
      names = "--principal",
      paramLabel = "User:NAME",
      description =
          "The Kafka principal of a researcher or viewer on your own cluster (default: User: and the login's user name, or else NAME).")
  private String principal;

  /** Returns what is wrong with the options, or null. */
  String problem(Role role, String name, FederationConfig config, boolean hasLogins) {
    if (!role.usesRuns()) {
      return sites == null && maxQueued == null && maxSubmission == null && principal == null
          ? null
          : "--sites, --max-queued, --max-submission and --principal need --role researcher or viewer";
    }
    if (role == Role.VIEWER && (maxQueued != null || maxSubmission != null)) {
      return "a viewer submits nothing: remove --max-queued and --max-submission";
    }
    if (maxQueued != null && maxQueued < 1
        || maxSubmission != null && maxSubmission.getBytes() < 1 << 10) {
      return "--max-queued must be at least 1, and --max-submission at least 1kb";
    }
    if (principal != null
        && (hasLogins || !principal.matches("User:.+") || principal.equals("User:*"))) {
      return "--principal names one user of your own cluster, as User:NAME. serve needs none";
    }
    if (!Researcher.mayBeNamed(name)) {
      return "the audit record uses the name '%s' itself: choose another".formatted(name);
    }
    return config.signed()
        ? null
        : "researchers submit and read runs, which need 'auth: signed' in the server's configuration";
  }

  /**
   * Registers an invitation, and revokes the earlier ones of its name.
   *
   * @param createLogin of {@code serve}, or null on any other broker
   * @throws IllegalArgumentException if nothing was changed, with the reason
   */
  Researcher register(
      Invitation invitation,
      Role role,
      FederationConfig config,
      boolean force,
      Runnable createLogin)
      throws IOException {
    String name = invitation.clientId();
    KafkaConnection connection = FederationOptions.reach(config);
    Map<String, Enrolment> roster = new RosterTopic(connection, config.topics()).read();
    roster.values().removeIf(site -> site.revokedAt() != null);
    Researcher researcher = of(invitation, role);
    require(!roster.containsKey(name), "%s is enrolled as a site: choose another name", name);
    require(sites == null || !sites.isEmpty(), "--sites is empty: name some, or leave it out");
    for (String site : researcher.sites()) {
      require(
          roster.containsKey(site),
          "'%s' is not an enrolled site: see 'anabranch clients list'",
          site);
    }
    require(
        config.kafka().users().values().stream()
            .noneMatch(users -> users.contains(researcher.principal())),
        "%s is in kafka.users, so it has more rights than a %s may have: use a login of its own",
        researcher.principal(),
        role);
    try (ResearcherRegistry registry = new ResearcherRegistry(config, connection)) {
      require(
          registry.exists() || config.kafka().users().isEmpty(),
          "run-manager sets up the topic of researchers when it starts: start it, and invite %s again",
          name);
      for (Researcher other : registry.read()) {
        require(
            other.isRevoked() || !other.name().equals(name) || force,
            "%s is already invited: --force writes a new invitation and revokes the previous one",
            name);
        require(
            other.isRevoked()
                || other.name().equals(name)
                || !other.principal().equals(researcher.principal()),
            "%s already has the login %s, and could read the responses to %s: use another login",
            other.name(),
            other.principal(),
            name);
      }
      registry.create();
      registry.revoke(name);
      if (createLogin != null) {
        createLogin.run();
      }
      // Otherwise the operator may create no topics, and the run manager does it.
      if (config.kafka().users().isEmpty()) {
        registry.provide(researcher, createLogin != null);
      }
      registry.write(researcher);
    }
    return researcher;
  }

  private Researcher of(Invitation invitation, Role role) {
    String user =
        invitation.access().settings().getOrDefault("sasl.username", invitation.clientId());
    return new Researcher(
        invitation.clientId(),
        role,
        invitation.key().publicKey().toHex(),
        Objects.requireNonNullElse(principal, "User:" + user),
        sites == null ? List.of() : sites.stream().map(String::strip).distinct().sorted().toList(),
        Objects.requireNonNullElse(maxQueued, DEFAULT_QUEUED),
        Objects.requireNonNullElse(maxSubmission, DEFAULT_SUBMISSION).getBytes(),
        Instant.now().toString(),
        null);
  }

  /** The valid invitations of researchers and viewers. */
  static List<Researcher> invited(FederationConfig config) {
    try (ResearcherRegistry registry =
        new ResearcherRegistry(config, FederationOptions.reach(config))) {
      return registry.read().stream().filter(each -> !each.isRevoked()).toList();
    }
  }

  private static void require(boolean condition, String message, Object... values) {
    if (!condition) {
      throw new IllegalArgumentException(message.formatted(values));
    }
  }
}
