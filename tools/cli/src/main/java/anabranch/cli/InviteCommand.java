// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.Invitation;
import anabranch.client.invitation.KafkaAccess;
import anabranch.client.invitation.LocalLogin;
import anabranch.client.link.Bandwidth;
import anabranch.client.topic.RosterTopic;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.protocol.Topic.Party;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.text.TextFile;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringReader;
import java.math.BigDecimal;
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
      "Write an invitation file for one site or researcher: brokers, certificates, its login and,"
          + " with 'auth: signed', a newly enrolled key.",
      "With 'serve' it also creates the login, its ACLs and its quota. For other brokers"
          + " that require authentication, pass the site's login with --properties or --property."
          + " Your own login is never included. See docs/invitation.md."
    })
final class InviteCommand implements Callable<Integer> {

  private static final Bandwidth DEFAULT_UPLOAD = Bandwidth.parse("200mbit");
  private static final Bandwidth LOCAL_UPLOAD = Bandwidth.parse("10gbit");

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Parameters(paramLabel = "NAME", description = "Unique site name.")
  private String name;

  @Option(
      names = "--output",
      paramLabel = "FILE",
      description = "Output file (default: NAME.invite).")
  private Path output;

  @Option(
      names = "--role",
      paramLabel = "ROLE",
      description =
          "site (default) trains, evaluator only evaluates, follower only reads the model, opener is an unmasking server,"
              + " researcher submits and reads runs from another machine, viewer only reads them.")
  private Role role = Role.SITE;

  @Option(
      names = "--max-upload",
      paramLabel = "RATE",
      converter = BandwidthConverter.class,
      description =
          "Upload quota of the login, with 'serve' (default: 200mbit, or 10gbit if serve has no --address).")
  private Bandwidth maxUpload;

  @Option(
      names = "--brokers",
      paramLabel = "HOST:PORT",
      split = ",",
      description =
          "Comma-separated bootstrap servers for the site (default: the --address of serve, or kafka.bootstrap-servers).")
  private List<String> brokers;

  @Option(
      names = "--properties",
      paramLabel = "FILE",
      description =
          "File with the site's Kafka client properties, which override"
              + " kafka.properties: sasl.username and sasl.password, or ssl.keystore.location.")
  private Path properties;

  @Option(
      names = "--property",
      paramLabel = "KEY=VALUE",
      description =
          "Set one such property. Repeatable. Other users of this machine can see a"
              + " password passed this way.")
  private Map<String, String> property = Map.of();

  @Option(
      names = "--token-callback",
      description =
          "Include no login. The site gets OAuth tokens with a function of its own, as for Amazon"
              + " MSK with IAM.")
  private boolean tokenCallback;

  @Option(
      names = "--without-key",
      description =
          "Include no key. The site generates its own with 'clients key', and you enroll"
              + " it with 'clients enrol'.")
  private boolean withoutKey;

  @Option(
      names = "--force",
      description = "Overwrite an existing file, and replace the key and login of this name.")
  private boolean force;

  @Mixin private SampleBoundOption sampleBound;
  @Mixin private ResearcherOptions researcher;

  /** Null unless the broker is that of {@code serve}. */
  private LocalLogin serve;

  @Override
  public Integer call() throws ConfigException, IOException {
    FederationConfig config =
        options.load(warning -> spec.commandLine().getErr().println("warning: " + warning));
    if (sampleBound.value(config, spec.commandLine()) != null && withoutKey) {
      throw new ParameterException(
          spec.commandLine(),
          "--without-key enrolls no key: pass --max-samples to 'clients enrol' instead");
    }
    serve = LocalLogin.find(config.kafka().bootstrapServers()).orElse(null);
    requireUsableOptions(config);
    Invitation invitation = invitation(config);
    Path file = output == null ? Path.of(name + ".invite") : output;
    if (Files.isDirectory(file) || Files.exists(file) && !force) {
      throw new ParameterException(
          spec.commandLine(),
          "%s already exists: pass --force to replace it, or choose another --output"
              .formatted(file));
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
      if (serve != null) {
        requireNameIsFree(config);
      }
      if (role.usesRuns()) {
        register(invitation, config, out);
      } else {
        admit(invitation, config, out);
      }
      Files.move(prepared, file, StandardCopyOption.REPLACE_EXISTING);
    } finally {
      Files.deleteIfExists(prepared);
    }
    tell(invitation, file, config, out);
    return 0;
  }

  private void admit(Invitation invitation, FederationConfig config, PrintWriter out) {
    if ((serve != null || invitation.key() != null)
        && ResearcherOptions.invited(config).stream().anyMatch(each -> each.name().equals(name))) {
      throw usage(
          "%s is a researcher or viewer: choose another name, or run 'anabranch clients revoke %1$s' first",
          name);
    }
    if (invitation.key() != null) {
      enrol(invitation.key(), config, out);
    }
    if (serve != null) {
      createLogin(invitation, config, out);
    }
  }

  private void register(Invitation invitation, FederationConfig config, PrintWriter out)
      throws IOException {
    Runnable login = serve == null ? null : () -> createLogin(invitation, config, out);
    try {
      out.printf(
          "%s is a %s%n",
          name, researcher.register(invitation, role, config, force, login).rights());
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private void requireUsableOptions(FederationConfig config) {
    String problem = researcher.problem(role, name, config, serve != null);
    if (problem != null || role.usesRuns() && withoutKey) {
      throw usage(
          "%s", problem == null ? "a " + role + " signs requests: remove --without-key" : problem);
    }
    if (role != Role.SITE && sampleBound.value(config, spec.commandLine()) != null) {
      throw usage("--max-samples has no effect with --role %s, which does not train", role);
    }
    if (role == Role.EVALUATOR && (withoutKey || !config.signed())) {
      throw usage(
          "--role evaluator is stored with the site's key, so it needs 'auth: signed' and no --without-key. Otherwise the site passes fit=None to join");
    }
    if (serve == null && maxUpload != null) {
      throw usage(
          "--max-upload requires a running 'serve'. On other brokers, set a quota as"
              + " described in docs/security.md");
    }
    if (serve != null && (properties != null || !property.isEmpty() || tokenCallback)) {
      throw usage(
          "serve creates the site's login itself: remove --properties and --property, and use no --token-callback");
    }
  }

  private void requireNameIsFree(FederationConfig config) {
    if (!force
        && new SiteLogin(config, name).existing().stream().anyMatch(old -> old.role() != null)) {
      throw usage(
          "%s is already invited: --force writes a new invitation and revokes the previous one",
          name);
    }
    if (!role.isSite()) {
      Enrolment site =
          new RosterTopic(FederationOptions.reach(config), config.topics()).read().get(name);
      if (site != null && site.revokedAt() == null) {
        throw usage(
            "%s is enrolled as a site: choose another name, or run 'anabranch clients revoke %1$s' first",
            name);
      }
    }
  }

  private void createLogin(Invitation invitation, FederationConfig config, PrintWriter out) {
    Bandwidth usual = serve.localOnly() ? LOCAL_UPLOAD : DEFAULT_UPLOAD;
    Bandwidth upload = maxUpload == null ? usual : maxUpload;
    new SiteLogin(config, name).create(invitation.access(), role, upload);
    out.printf(
        "created a login for %s with the role %s, %s%n",
        name,
        role,
        role == Role.FOLLOWER
            ? "read-only"
            : "upload quota %s Mbit/s (--max-upload)"
                .formatted(
                    BigDecimal.valueOf(upload.bitsPerSecond(), 6)
                        .stripTrailingZeros()
                        .toPlainString()));
  }

  private ParameterException usage(String message, Object... values) {
    return new ParameterException(spec.commandLine(), message.formatted(values));
  }

  private Invitation invitation(FederationConfig config) throws IOException {
    Map<String, String> site = new HashMap<>();
    if (properties != null) {
      Properties read = new Properties();
      read.load(new StringReader(TextFile.read(properties, TextFile.SHORT_FILE_MIB).text()));
      read.forEach((key, value) -> site.put(key.toString(), value.toString()));
    }
    site.putAll(property);
    if (tokenCallback) {
      if (site.containsKey("sasl.username") || site.containsKey("sasl.password")) {
        throw usage("--token-callback replaces the site's user name and password: remove them");
      }
      site.putAll(KafkaAccess.TOKEN_CALLBACK);
    }
    String servers = serve == null ? config.kafka().bootstrapServers() : serve.address();
    try {
      return new Invitation(
          config.topics(),
          name,
          brokers == null ? List.of(servers.split(",")) : brokers,
          serve == null
              ? KafkaAccess.ofSite(config.kafka().properties(), site)
              : new SiteLogin(config, name).generate(serve),
          config.signed() && !withoutKey && (role.isSite() || role.usesRuns())
              ? ClientKey.generate()
              : null);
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
          "%s is already enrolled: --force enrolls a new key and invalidates the previous one"
              .formatted(name));
    }
    ClientsEnrolCommand.enrol(
        new Enrolment(
            name,
            key.publicKey(),
            Instant.now(),
            null,
            sampleBound.value(config, spec.commandLine()),
            role == Role.EVALUATOR),
        roster,
        before,
        out);
  }

  private void tell(Invitation invitation, Path file, FederationConfig config, PrintWriter out) {
    out.printf(
        "%s has everything that %s needs to join '%s' at %s%n",
        file, name, config.federation(), String.join(",", invitation.brokers()));
    if (invitation.isSecret()) {
      out.printf(
          "Send it over a confidential channel, then delete it here: anyone with the"
              + " file can act as %s%n",
          name);
    }
    tellUse(file.getFileName(), config, out);
    if (tokenCallback) {
      out.printf(
          "%s also needs its own source of tokens: %s. See docs/security.md%n",
          name,
          role == Role.OPENER
              ? "ANABRANCH_TOKEN_HANDLER=CLASS"
              : "ANABRANCH_TOKEN_CALLBACK=FILE.py:FUNCTION");
    }
    if (serve != null) {
      if (serve.localOnly()) {
        out.println("It works on this machine only. For remote sites, start serve with --address");
      } else if (!serve.open()) {
        out.printf("The port is closed: restart serve with --address %s%n", serve.address());
      }
      return;
    }
    if (invitation.brokers().stream().anyMatch(broker -> broker.startsWith("localhost:"))) {
      out.println(
          "remote sites cannot reach localhost: start serve with --address, or pass a cluster's"
              + " address with --brokers");
    }
    if (role.usesRuns()) {
      if (config.kafka().users().isEmpty()) {
        out.println(
            "the brokers have no ACLs from kafka.users, so nothing keeps it from other topics");
      } else if (config.kafka().users().getOrDefault(Party.CLIENT, List.of()).contains("User:*")) {
        out.println("with User:* in kafka.users.clients, it also has a client's ACLs outside runs");
      }
      return;
    }
    if (!role.isSite()) {
      out.println("--role only omits the key here: the brokers' ACLs decide what it may do");
    }
    List<String> clients = config.kafka().users().get(Party.CLIENT);
    String user = "User:" + invitation.access().settings().getOrDefault("sasl.username", name);
    if (clients != null
        && !config.kafka().principals().containsKey(name)
        && !clients.contains(user)
        && !clients.contains("User:*")) {
      out.printf(
          "%s has no ACLs yet: add it to kafka.users.clients, or map %s to another principal in"
              + " kafka.principals, and run 'anabranch topics create --acls'%n",
          user, name);
    }
  }

  private void tellUse(Path file, FederationConfig config, PrintWriter out) {
    if (role.usesRuns()) {
      out.printf("On any machine: anabranch run list --invitation %s%n", file);
    } else if (role == Role.FOLLOWER) {
      out.printf("In Python: anabranch.follow(\"%s\", model)%n", file);
    } else if (role == Role.OPENER) {
      out.printf(
          "At the unmasking server: anabranch opener --invitation %s%n  for a directly published model, add --key KEY --members FILE%n",
          file);
    } else {
      boolean ownKey = config.signed() && withoutKey;
      String invitation =
          ownKey
              ? "anabranch.Invitation.read(\"%s\", key=\"%s.pem\")".formatted(file, name)
              : "\"%s\"".formatted(file);
      if (config.signed()) {
        out.printf(
            "At the site, for submitted runs: anabranch site %s%s%n",
            file, ownKey ? " --key %s.pem".formatted(name) : "");
      }
      out.printf("At the site, in Python: anabranch.join(%s, ...)%n", invitation);
      out.printf(
          "  or from a checkout: ./anabranch client --invitation %s%s%n",
          file, ownKey ? " --key %s.pem".formatted(name) : "");
    }
  }
}
