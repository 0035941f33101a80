// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.LocalLogin;
import anabranch.client.invitation.TokenEndpoints;
import anabranch.client.method.ClientMethods;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.ConfigException;
import anabranch.job.config.EffectiveValue;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.job.config.HostDefault;
import anabranch.job.doctor.BrokerContact;
import anabranch.job.login.LoginClasses;
import anabranch.udf.choice.Plugins;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** Which federation a command is about. */
public final class FederationOptions {

  private static final Path DEFAULT_FILE = Path.of("federation.yaml");
  private static final List<String> MADE_UP =
      List.of("federation=any", "kafka.bootstrap-servers=localhost:9092");

  @Option(
      names = {"-c", "--config"},
      paramLabel = "FILE",
      description =
          "Configuration file (default: federation.yaml in the working directory, if"
              + " present).")
  private Path file;

  @Option(
      names = "--set",
      paramLabel = "KEY=VALUE",
      description = "Override a configuration key. Repeatable.")
  private List<String> settings = List.of();

  @Option(
      names = "--plugin",
      paramLabel = "JAR",
      description = "Load the methods or the login library in this jar. Repeatable.")
  private List<Path> plugins = List.of();

  private final RunOption run = new RunOption();
  private boolean ignoresFile;

  /** Only the commands to which {@link RunOption#addTo} has given it take this option. */
  RunOption run() {
    return run;
  }

  /** Makes the methods of {@code --plugin} available to this thread and those that it starts. */
  public void loadPlugins() {
    if (!plugins.isEmpty()) {
      Plugins.install(plugins);
      checkClientMethods();
    }
  }

  private static void checkClientMethods() {
    if (!Plugins.jars().isEmpty()) {
      // Reports a faulty client method to the operator before any site runs it.
      ClientMethods.available(List.of());
    }
  }

  /** Takes a file that was named without the option; null changes nothing. */
  FederationOptions at(Path named) {
    file = named == null ? file : named;
    return this;
  }

  /**
   * @throws ConfigException if the configuration is not sound; its message lists every error
   */
  public FederationConfig load() throws ConfigException {
    if (run.isGiven()) {
      return loadRun();
    }
    loadPlugins();
    FederationConfig config = FederationConfigLoader.load(file(), settings);
    checkClientMethods();
    return withLogin(config);
  }

  /** With {@code --state}, a command needs no configuration file, as those of {@code run} do. */
  private FederationConfig loadRun() throws ConfigException {
    loadPlugins();
    Path server = file != null || Files.exists(DEFAULT_FILE) ? file() : null;
    FederationOptions ofRun = new FederationOptions();
    ofRun.settings = run.settings(server, settings);
    ofRun.ignoresFile = true;
    return ofRun.load();
  }

  /**
   * Like {@link #load()}, but first writes a {@link StarterConfig} if there is no configuration.
   *
   * @param state the folder of {@code serve}, or null for the default
   */
  FederationConfig loadOrCreate(Path state, PrintWriter out) throws ConfigException, IOException {
    StarterConfig starter = new StarterConfig(settings);
    if (file == null && !Files.exists(DEFAULT_FILE) && starter.isNeeded()) {
      Path folder = state == null ? Path.of("runs", starter.federation()) : state;
      if (Files.exists(new ServeFolder(folder).broker())) {
        throw new IllegalStateException(
            "%s holds a federation, but there is no %s here: pass its configuration with --config"
                .formatted(folder, DEFAULT_FILE));
      }
      loadPlugins();
      starter.write(DEFAULT_FILE);
      out.printf("config   wrote %s%n", DEFAULT_FILE.toAbsolutePath());
      return FederationConfigLoader.load(DEFAULT_FILE, settings);
    }
    return load();
  }

  /** Like {@link #load()}, which logs its warnings about deprecated keys. */
  FederationConfig load(Consumer<String> warnings) throws ConfigException {
    loadPlugins();
    FederationConfig config = FederationConfigLoader.load(file(), settings, warnings);
    checkClientMethods();
    return withLogin(config);
  }

  private static boolean isPlaintext(FederationConfig config) {
    String protocol = config.kafka().properties().getOrDefault("security.protocol", "PLAINTEXT");
    return protocol.equalsIgnoreCase("PLAINTEXT");
  }

  /** Adds what this process needs to log in. */
  private FederationConfig withLogin(FederationConfig config) throws ConfigException {
    TokenEndpoints.allow(config.kafka().properties());
    Optional<LocalLogin> login =
        isPlaintext(config) ? LocalLogin.find(config.kafka().bootstrapServers()) : Optional.empty();
    return login.isEmpty() ? config : reloadWith(List.of(), login.get());
  }

  /**
   * Loads the configuration again with these defaults. {@link #load()} has given its warnings.
   *
   * @param login to {@code serve}
   */
  FederationConfig reloadWith(List<HostDefault> defaults, LocalLogin login) throws ConfigException {
    return FederationConfigLoader.loadWithDefaults(
        file(), settingsWith(Optional.of(login)), defaults, warning -> {});
  }

  /**
   * The keys that the file, the options and the login state, except the plug-ins, which {@link
   * #load()} has installed.
   */
  Map<String, String> given(Optional<LocalLogin> login) throws ConfigException {
    Map<String, String> given = FederationConfigLoader.given(file(), settingsWith(login));
    given.remove("plugins");
    return given;
  }

  private List<String> settingsWith(Optional<LocalLogin> login) {
    List<String> all = new ArrayList<>(settings);
    if (login.isPresent()) {
      if (!login.get().localOnly()) {
        all.add("auth=signed");
      }
      login.get().kafkaProperties().forEach((k, v) -> all.add("kafka.properties." + k + "=" + v));
    }
    return all;
  }

  /**
   * The same for a command that need not reach the federation: without a file one that has the
   * defaults will do.
   *
   * @param more settings, over all others
   * @throws ConfigException if the configuration is not sound; its message lists every error
   */
  FederationConfig loadOrDefaults(List<String> more) throws ConfigException {
    loadPlugins();
    boolean isFile = file != null || Files.exists(DEFAULT_FILE);
    List<String> all = new ArrayList<>(isFile ? List.of() : MADE_UP);
    all.addAll(settings);
    all.addAll(more);
    return FederationConfigLoader.load(isFile ? file() : null, all);
  }

  /** Whether anything was said of a federation. */
  public boolean isChosen() {
    return file != null || !settings.isEmpty();
  }

  /** A configuration of which nobody has said anything. */
  public static FederationConfig defaults() throws ConfigException {
    return FederationConfigLoader.load(null, MADE_UP);
  }

  /** Every key with its value. */
  List<EffectiveValue> effective() throws ConfigException {
    loadPlugins();
    return FederationConfigLoader.effective(file(), settings);
  }

  /** How clients and tools reach the configuration's cluster. */
  public static KafkaConnection connection(FederationConfig config) {
    return new KafkaConnection(config.kafka().bootstrapServers(), config.kafka().properties());
  }

  /**
   * The same for a command that cannot do its work while the cluster is away. Kafka's clients would
   * go on trying for a minute, and then not say where.
   *
   * @throws IllegalStateException if nobody listens at any of the addresses
   */
  static KafkaConnection reach(FederationConfig config) {
    LoginClasses.require(config.kafka().properties());
    String servers = config.kafka().bootstrapServers();
    List<String> problems = new ArrayList<>();
    for (String server : servers.split(",")) {
      int colon = server.lastIndexOf(':');
      String host = server.substring(0, colon);
      int port = Integer.parseInt(server.substring(colon + 1));
      String problem = BrokerContact.call(-1, host, port).problem();
      if (problem == null) {
        if (host.equals("localhost") && isPlaintext(config) && TlsProbe.requiresTls(port)) {
          throw new IllegalStateException(
              ("the broker at %s requires TLS. If it is 'serve', run this command as the"
                      + " user who started it: there is no login in %s. Otherwise set kafka.properties")
                  .formatted(server, LocalLogin.file(port)));
        }
        return connection(config);
      }
      problems.add(problem);
    }
    throw new IllegalStateException(
        ("no broker answers at %s (%s): start 'anabranch serve' and wait for its link. With"
                + " your own Kafka, check kafka.bootstrap-servers")
            .formatted(servers, String.join(", ", new LinkedHashSet<>(problems))));
  }

  /** What the configuration is read from, for people. */
  String source() {
    return file() == null ? "configuration" : file().toString();
  }

  private Path file() {
    if (file != null || ignoresFile) {
      return file;
    }
    return settings.isEmpty() || Files.exists(DEFAULT_FILE) ? DEFAULT_FILE : null;
  }
}
