// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.Invitation;
import anabranch.client.invitation.KafkaAccess;
import anabranch.client.topic.RosterTopic;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.signature.ClientKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code anabranch invite}. */
@Command(
    name = "invite",
    sortOptions = false,
    description = {
      "Writes one file with all that a site needs to take part: brokers, certificates, its login and,"
          + " with 'auth: signed', a new key, which is enrolled.",
      "Your own login is never in it: brokers that ask who somebody is want one for each site, given"
          + " by --properties or --property. See docs/invitation.md."
    })
final class InviteCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Parameters(paramLabel = "NAME", description = "name of the client; no other may have it")
  private String name;

  @Option(
      names = "--output",
      paramLabel = "FILE",
      description = "where to write the invitation (default: NAME.invite)")
  private Path output;

  @Option(
      names = "--brokers",
      paramLabel = "HOST:PORT",
      split = ",",
      description =
          "where the site reaches the brokers first, several with commas (default:"
              + " kafka.bootstrap-servers)")
  private List<String> brokers;

  @Option(
      names = "--properties",
      paramLabel = "FILE",
      description =
          "properties of Kafka's Java client that are the site's, over those of kafka.properties:"
              + " sasl.username and sasl.password, or ssl.keystore.location")
  private Path properties;

  @Option(
      names = "--property",
      paramLabel = "KEY=VALUE",
      description =
          "sets one of them; may be repeated. Others on this machine can see a password that is given"
              + " here")
  private Map<String, String> property = Map.of();

  @Option(
      names = "--without-key",
      description =
          "leave the key out: the client makes its own, which never leaves its machine, by 'clients"
              + " key', and you enrol it by 'clients enrol'")
  private boolean withoutKey;

  @Option(
      names = "--force",
      description =
          "replace a file that is there, and the key of a client that is enrolled: the one before"
              + " counts no more")
  private boolean force;

  @Mixin private SampleBoundOption sampleBound;

  @Override
  public Integer call() throws ConfigException, IOException {
    FederationConfig config = options.load();
    if (sampleBound.value(config, spec.commandLine()) != null && withoutKey) {
      throw new ParameterException(
          spec.commandLine(),
          "--without-key enrols nothing: pass --max-samples to 'clients enrol' instead");
    }
    Invitation invitation = invitation(config);
    Path file = output == null ? Path.of(name + ".invite") : output;
    if (Files.isDirectory(file) || Files.exists(file) && !force) {
      throw new ParameterException(
          spec.commandLine(),
          "%s is there already: --force replaces a file, --output writes another".formatted(file));
    }
    if (!Files.isDirectory(file.toAbsolutePath().getParent())) {
      throw new ParameterException(
          spec.commandLine(), "%s cannot be written: there is no such folder".formatted(file));
    }
    PrintWriter out = spec.commandLine().getOut();
    // A key that was enrolled is lost if it cannot be written then.
    Path prepared = file.resolveSibling(file.getFileName() + ".new");
    Files.deleteIfExists(prepared);
    try {
      invitation.write(prepared);
      if (invitation.key() != null) {
        enrol(invitation.key(), config, out);
      }
      Files.move(prepared, file, StandardCopyOption.REPLACE_EXISTING);
    } finally {
      Files.deleteIfExists(prepared);
    }
    tell(invitation, file, config, out);
    return 0;
  }

  private Invitation invitation(FederationConfig config) throws IOException {
    Map<String, String> site = new HashMap<>();
    if (properties != null) {
      Properties read = new Properties();
      try (Reader reader = Files.newBufferedReader(properties)) {
        read.load(reader);
      }
      read.forEach((key, value) -> site.put(key.toString(), value.toString()));
    }
    site.putAll(property);
    try {
      return new Invitation(
          config.topics(),
          name,
          brokers == null ? List.of(config.kafka().bootstrapServers().split(",")) : brokers,
          KafkaAccess.ofSite(config.kafka().properties(), site),
          config.signed() && !withoutKey ? ClientKey.generate() : null);
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private void enrol(ClientKey key, FederationConfig config, PrintWriter out) {
    RosterTopic roster = new RosterTopic(FederationOptions.reach(config), config.topics());
    Enrolment before = roster.read().get(name);
    if (before != null && before.revokedAt() == null && !force) {
      throw new ParameterException(
          spec.commandLine(),
          "%s is enrolled already: --force gives the name to a new key, and whoever has the one before is out"
              .formatted(name));
    }
    ClientsEnrolCommand.enrol(
        new Enrolment(
            name,
            key.publicKey(),
            Instant.now(),
            null,
            sampleBound.value(config, spec.commandLine())),
        roster,
        before,
        out);
  }

  private void tell(Invitation invitation, Path file, FederationConfig config, PrintWriter out) {
    out.printf(
        "%s has all that %s needs to take part in '%s' at %s%n",
        file, name, config.federation(), String.join(",", invitation.brokers()));
    if (invitation.isSecret()) {
      out.printf(
          "Send it there by a way that nobody else can read, and delete it here: whoever has it is"
              + " %s%n",
          name);
    }
    out.printf(
        "There: ./anabranch client --invitation %s%s%n",
        file.getFileName(), config.signed() && withoutKey ? " --key %s.pem".formatted(name) : "");
    out.printf("  or in Python: anabranch.join(\"%s\", ...)%n", file.getFileName());
    if (invitation.brokers().stream().anyMatch(broker -> broker.startsWith("localhost:"))) {
      out.println("localhost is this machine alone: --brokers gives sites elsewhere an address");
    }
    List<String> clients = config.kafka().users().get(Party.CLIENT);
    String user = "User:" + invitation.access().settings().get("sasl.username");
    if (clients != null
        && invitation.access().settings().containsKey("sasl.username")
        && !clients.contains(user)
        && !clients.contains("User:*")) {
      out.printf(
          "%s may do nothing yet: add it to kafka.users.clients and run './anabranch topics create"
              + " --acls'%n",
          user);
    }
  }
}
