// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.host;

import anabranch.job.config.AutoEncoding;
import anabranch.job.config.ConfigException;
import anabranch.job.config.ConvergenceCheck;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.job.config.RunKeys;
import anabranch.job.config.Secrets;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.RunDefinition;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Builds a run's configuration. The training settings are fixed at submission, whereas addresses,
 * logins and paths always come from the server's current configuration.
 */
@Internal
public final class RunSettings {
  public static final String PROTECTION = "protection.kind";

  private static final String SIZE = "cohort.size";
  private static final String AVAILABLE = "cohort.min-available";
  private static final String QUORUM = "round.quorum";
  private static final String JOB_KEY = "protection.job-key";
  private static final String KEY_FILE = "protection.key-file";
  private static final String OPENERS = "protection.openers";

  private final Map<String, String> server;
  private final FederationConfig serverConfig;
  private final Path ownKey;

  /**
   * @param server the keys that the server's configuration states
   * @param ownKey the job's key if the server has none, which is generated when needed; or null
   */
  public RunSettings(Map<String, String> server, Path ownKey) throws ConfigException {
    this.server = Map.copyOf(server);
    this.serverConfig = load(server);
    this.ownKey = ownKey;
  }

  public FederationConfig server() {
    return serverConfig;
  }

  /** Returns the settings to store with a run: the requested ones over the server's. */
  public Map<String, String> resolve(Map<String, String> requested, int sites, boolean trains)
      throws ConfigException {
    Map<String, String> own = RunKeys.read(lines(requested));
    Map<String, String> all = new TreeMap<>(server);
    all.keySet()
        .removeIf(key -> RunKeys.belongsToServer(key) || RunDefinition.SITE_COUNTS.contains(key));
    if (!trains) {
      // Compression, clipping or a server optimizer would change the sums.
      all.keySet().retainAll(List.of("round.deadline", "round.max-deadline", RunDefinition.SCHEME));
      if (statesProtection(server)) {
        all.put(PROTECTION, protection(server).name().toLowerCase(Locale.ROOT));
      }
    }
    all.replaceAll((key, value) -> isForSites(key) ? value : Secrets.hideParameters(value));
    all.putAll(own);
    if (protection(all) != Protection.Kind.MASKED && !own.containsKey(RunDefinition.SCHEME)) {
      all.remove(RunDefinition.SCHEME);
    }
    if (all.putIfAbsent(SIZE, Integer.toString(sites)) == null) {
      // Either key alone says how many of the sites are enough.
      all.computeIfAbsent(QUORUM, key -> own.get(AVAILABLE));
      all.computeIfAbsent(AVAILABLE, key -> own.get(QUORUM));
    }
    all.putIfAbsent("kafka.keep-updates", "false");
    if (!all.containsKey("round.deadline")) {
      // Updates must outlast two rounds.
      long seconds = serverConfig.kafka().topics().updatesRetention().toSeconds() / 2;
      all.putIfAbsent(
          "round.max-deadline", seconds < Duration.ofDays(1).toSeconds() ? seconds + "s" : "24h");
    }
    return all;
  }

  /**
   * Refuses a value into which {@link #withSecrets} would put one of the server's secrets, unless
   * it is the server's own. An error message or another method could give the secret away.
   */
  public void requireNoHiddenParameters(Map<String, String> requested) throws ConfigException {
    RunKeys.read(lines(requested))
        .forEach((key, value) ->
            Problems.require(
                isForSites(key)
                    || Secrets.restoreParameters(value, "").isPresent()
                    || value.equals(Secrets.hideParameters(server.getOrDefault(key, ""))),
                "%s refers to a hidden parameter of the server: state its value, or leave the key out",
                key));
  }

  /** A run's stored settings, without the keys of the server that release 0.4 has let through. */
  public static Map<String, String> usable(RunDefinition run) {
    Map<String, String> own = new TreeMap<>(run.settings());
    own.keySet().removeIf(RunKeys::belongsToServer);
    return own;
  }

  public static Protection.Kind protection(Map<String, String> settings) {
    return FederationConfigLoader.protection(lines(settings)).orElse(Protection.Kind.PLAIN);
  }

  /** Whether the settings name a protection, directly or by a preset. */
  public static boolean statesProtection(Map<String, String> settings) {
    return settings.containsKey(PROTECTION) || protection(settings) != Protection.Kind.PLAIN;
  }

  public static boolean masksBetweenSites(Map<String, String> settings) {
    return Protection.Scheme.BETWEEN_SITES
        .keyword()
        .equals(settings.getOrDefault(RunDefinition.SCHEME, "").strip());
  }

  /** Refuses settings with which the run could not complete a round. */
  public FederationConfig validate(Map<String, String> settings, int sites)
      throws ConfigException, IOException {
    if (protection(settings) == Protection.Kind.ENCRYPTED) {
      throw new IllegalArgumentException(
          "a run cannot have an encrypted model, because the server stores its result. Use"
              + " protection.kind=masked, or 'anabranch model init' with anabranch.join");
    }
    // The unmasking servers agree on their keys later.
    Openers placeholder = OpenerKey.generate(1, 1).get(0).openers();
    FederationConfig config =
        load(complete(AutoEncoding.withoutAuto(settings), serverConfig.federation(), placeholder));
    ConvergenceCheck.requireTrainable(config, "configuration");
    if (config.cohort().minAvailable() > sites) {
      throw new IllegalArgumentException(
          "a round needs %d sites, but the run has %d: add sites, or lower %s, %s and %s"
              .formatted(config.cohort().minAvailable(), sites, SIZE, AVAILABLE, QUORUM));
    }
    return config;
  }

  /**
   * Returns all keys of a run's job, except its checkpoint directory.
   *
   * @param openers null unless the run has unmasking servers
   */
  public Map<String, String> ofJob(RunDefinition run, Openers openers) throws IOException {
    Map<String, String> all = complete(usable(run), run.federation(), openers);
    if (openers != null) {
      // An unmasking server answers each plan id once. Those ids are hashed from the settings,
      // which repeat if a restored backup reuses a run id.
      all.put("training.extra.run-uid", run.uid());
    }
    return all;
  }

  /** Returns all keys of the job that {@link RunJobs#warmUp} may start. */
  public Map<String, String> ofWarmUp() throws IOException {
    return complete(Map.of(), serverConfig.federation() + "-runs-warm-up", null);
  }

  /** Returns all keys of a shared job, which opens sealed records or plain ones. */
  public Map<String, String> ofSharedJob(boolean isSealed) throws IOException {
    return complete(
        Map.of(PROTECTION, isSealed ? "sealed" : "plain"), serverConfig.federation(), null);
  }

  private Map<String, String> complete(
      Map<String, String> settings, String federation, Openers openers) throws IOException {
    Map<String, String> all = new TreeMap<>(server);
    all.keySet().removeIf(key -> !RunKeys.belongsToServer(key));
    all.keySet().removeAll(List.of(JOB_KEY, KEY_FILE, OPENERS, "checkpoint.dir"));
    settings.forEach(
        (key, value) -> all.put(key, isForSites(key) ? value : withSecrets(key, value)));
    all.put("federation", federation);
    Protection.Kind kind = protection(settings);
    if (kind != Protection.Kind.PLAIN) {
      all.put(JOB_KEY, jobKey());
      all.put(KEY_FILE, hasKey() ? server.get(KEY_FILE) : ownKey.toString());
    }
    if (kind == Protection.Kind.MASKED && !masksBetweenSites(settings)) {
      all.put(OPENERS, openers.toString());
    }
    return all;
  }

  private static boolean isForSites(String key) {
    return key.startsWith("training.");
  }

  /** A run stores an inherited method without its secret parameters. */
  private String withSecrets(String key, String stored) {
    return Secrets.restoreParameters(stored, server.getOrDefault(key, ""))
        .orElseThrow(() ->
            new IllegalArgumentException(
                "the run has %s: %s, and takes the hidden values from the server's configuration: set them there"
                    .formatted(key, stored)));
  }

  private boolean hasKey() {
    return Stream.of(JOB_KEY, KEY_FILE)
        .noneMatch(key -> server.getOrDefault(key, "none").equals("none"));
  }

  /** The public key to which sites encrypt their updates. */
  public String jobKey() throws IOException {
    if (hasKey()) {
      return server.get(JOB_KEY).toLowerCase(Locale.ROOT);
    }
    if (ownKey == null) {
      throw new IllegalArgumentException(
          "the TaskManagers need a key for this protection: generate one with 'anabranch keys new', and pass it to run-manager with --job-key");
    }
    if (Files.notExists(ownKey)) {
      ExchangeKey.generate().write(ownKey);
    }
    return ExchangeKey.read(ownKey).publicKey().toHex();
  }

  public static FederationConfig load(Map<String, String> settings) throws ConfigException {
    return FederationConfigLoader.load(null, lines(settings), warning -> {});
  }

  public static List<String> lines(Map<String, String> settings) {
    return settings.entrySet().stream().map(each -> each.getKey() + "=" + each.getValue()).toList();
  }
}
