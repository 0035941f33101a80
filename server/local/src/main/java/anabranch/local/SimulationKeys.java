// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.OpenerKey;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.apache.flink.util.FileUtils;

/**
 * The keys of a simulation: those that the user supplies, and new ones for whatever else its
 * protection needs. Closing deletes the new ones.
 */
final class SimulationKeys implements AutoCloseable {

  private static final String JOB_KEY = "protection.job-key";
  private static final String KEY_FILE = "protection.key-file";
  private static final String OPENERS = "protection.openers";
  private static final String SCHEME = "protection.scheme";

  private final List<String> settings;
  private final Path supplied;
  private final Path created;

  private List<OpenerKey> openers = List.of();
  private ModelKey modelKey = ModelKey.NONE;
  private Path modelKeyFile;
  private boolean usesSupplied;

  private SimulationKeys(List<String> settings, Path supplied) throws IOException {
    this.settings = new ArrayList<>(settings);
    this.supplied = supplied;
    this.created = Files.createTempDirectory("keys-");
  }

  /**
   * Completes the keys that these settings need.
   *
   * @param supplied a folder with files as {@code anabranch keys} writes them, or null
   * @throws IllegalArgumentException if there are too few sites, or the supplied keys are unusable
   */
  static SimulationKeys of(List<String> settings, Path supplied, int sites) throws IOException {
    if (supplied != null && !Files.isDirectory(supplied)) {
      throw new IllegalArgumentException("keys: %s is not a folder".formatted(supplied));
    }
    SimulationKeys keys = new SimulationKeys(settings, supplied);
    try {
      Optional<Protection.Kind> kind = FederationConfigLoader.protection(settings);
      if (kind.isPresent()) {
        requireSites(kind.get(), sites);
        keys.complete(kind.get());
      }
      return keys;
    } catch (IOException | RuntimeException e) {
      keys.close();
      throw e;
    }
  }

  private static void requireSites(Protection.Kind kind, int sites) {
    int fewest = kind == Protection.Kind.MASKED ? Masks.FEWEST_CONTRIBUTORS : kind.hides() ? 2 : 1;
    if (sites < fewest) {
      throw new IllegalArgumentException(
          ("protection.kind %s needs at least %d sites to hide an update in their sum, but the"
                  + " simulation has %d: split the data among more sites, or use sealed or plain")
              .formatted(kind.keyword(), fewest, sites));
    }
  }

  private void complete(Protection.Kind kind) throws IOException {
    if (kind.seals()) {
      completeJobKey();
    }
    if (kind == Protection.Kind.MASKED
        && !setting(SCHEME).equals(Optional.of(Protection.Scheme.BETWEEN_SITES.keyword()))) {
      completeOpeners();
    }
    if (kind == Protection.Kind.ENCRYPTED) {
      modelKeyFile = suppliedFile("model.key").orElse(created.resolve("model.key"));
      if (Files.notExists(modelKeyFile)) {
        ModelKey.generate(Ciphers.LWE).write(modelKeyFile);
      }
      modelKey = ModelKey.read(modelKeyFile);
    }
    if (supplied != null && !usesSupplied) {
      throw new IllegalArgumentException(
          ("keys: %s has no file that protection.kind %s uses. Sealed uses job.key, masked also"
                  + " opener-*.key, and encrypted uses model.key")
              .formatted(supplied, kind.keyword()));
    }
  }

  private void completeJobKey() throws IOException {
    Optional<String> wanted = setting(JOB_KEY);
    Path file = setting(KEY_FILE).map(Path::of).or(() -> suppliedFile("job.key")).orElse(null);
    if (file == null && wanted.isPresent()) {
      throw new IllegalArgumentException(
          "%s is set without its private key: set %s too, or remove it to use a new key"
              .formatted(JOB_KEY, KEY_FILE));
    }
    if (file == null) {
      file = created.resolve("job.key");
      ExchangeKey.generate().write(file);
    }
    String publicKey = ExchangeKey.read(file).publicKey().toHex();
    if (!wanted.orElse(publicKey).equals(publicKey)) {
      throw new IllegalArgumentException(
          "%s is not the public key of %s, which is %s".formatted(JOB_KEY, file, publicKey));
    }
    settings.addAll(List.of(JOB_KEY + "=" + publicKey, KEY_FILE + "=" + file));
  }

  private void completeOpeners() throws IOException {
    openers = suppliedOpeners();
    Optional<String> wanted = setting(OPENERS);
    if (openers.isEmpty() && wanted.isPresent()) {
      throw new IllegalArgumentException(
          ("%s is set, but a simulation runs the unmasking servers itself: pass the folder with"
                  + " their opener-*.key files as keys=, or remove the setting to use new keys")
              .formatted(OPENERS));
    }
    if (openers.isEmpty()) {
      openers = OpenerKey.generate(3, 2);
    }
    Openers group = openers.get(0).openers();
    if (!wanted.orElse(group.toString()).equals(group.toString())) {
      throw new IllegalArgumentException(
          "%s does not match the opener-*.key files in %s".formatted(OPENERS, supplied));
    }
    if (openers.size() < group.threshold()) {
      throw new IllegalArgumentException(
          "keys: unmasking needs %d servers, but %s has the keys of only %d"
              .formatted(group.threshold(), supplied, openers.size()));
    }
    settings.add(OPENERS + "=" + group);
  }

  private List<OpenerKey> suppliedOpeners() throws IOException {
    if (supplied == null) {
      return List.of();
    }
    List<OpenerKey> all = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(supplied, "opener-*.key")) {
      for (Path file : files) {
        all.add(OpenerKey.read(file));
        usesSupplied = true;
      }
    }
    if (all.stream().map(OpenerKey::openers).distinct().count() > 1) {
      throw new IllegalArgumentException(
          "keys: the opener-*.key files in %s were not generated together".formatted(supplied));
    }
    Map<Integer, OpenerKey> byNumber = new TreeMap<>();
    all.forEach(key -> byNumber.put(key.number(), key));
    return List.copyOf(byNumber.values());
  }

  private Optional<Path> suppliedFile(String name) {
    Optional<Path> file =
        Optional.ofNullable(supplied).map(folder -> folder.resolve(name)).filter(Files::exists);
    usesSupplied |= file.isPresent();
    return file;
  }

  private Optional<String> setting(String key) {
    return settings.stream()
        .filter(setting -> setting.startsWith(key + "="))
        .reduce((earlier, later) -> later)
        .map(setting -> setting.substring(key.length() + 1).strip())
        .filter(value -> !value.equals("none"));
  }

  boolean encrypts() {
    return modelKeyFile != null;
  }

  /** The keys, with all settings of the simulation. */
  LocalKeys local() {
    return new LocalKeys(List.copyOf(settings), openers, modelKey, modelKeyFile);
  }

  /** The arguments of the Python {@code PrivacyFloor} that pins these keys. */
  Map<String, String> floor(FederationConfig config) {
    Protection protection = config.privacy().protection();
    Map<String, String> floor = new LinkedHashMap<>();
    floor.put("protection", protection.kind().keyword());
    if (protection.kind().seals()) {
      floor.put("job_key", protection.jobKey());
    }
    if (protection.openers() != null) {
      floor.put("openers", protection.openers().fingerprint());
    }
    if (encrypts()) {
      floor.put("model_key", modelKeyFile.toAbsolutePath().toString());
    }
    if (local().floor(config).allowSigns()) {
      floor.put("allow_signs", "true");
    }
    return floor;
  }

  @Override
  public void close() throws IOException {
    FileUtils.deleteDirectory(created.toFile());
  }
}
