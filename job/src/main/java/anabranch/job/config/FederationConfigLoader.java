// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Protection;
import anabranch.protocol.text.TextFile;
import anabranch.udf.choice.PluginException;
import anabranch.udf.round.StopPolicy;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads a configuration from a file, from settings of the form {@code key=value}, or from a file
 * with settings on top of it. Whatever is wrong is told at once, in one {@link ConfigException}.
 * The jars of the key {@code plugins} are installed in the calling thread.
 */
public final class FederationConfigLoader {

  private static final Logger LOG = LoggerFactory.getLogger(FederationConfigLoader.class);

  private FederationConfigLoader() {}

  /** Reads a file. */
  public static FederationConfig load(Path file) throws ConfigException {
    return load(file, List.of());
  }

  /**
   * Reads a file and settings that replace what stands there.
   *
   * @param file YAML, or null to have settings alone
   * @param settings each of the form {@code round.quorum=8}; of equal keys the last counts
   */
  public static FederationConfig load(Path file, List<String> settings) throws ConfigException {
    return load(file, settings, LOG::warn);
  }

  /**
   * Like {@link #load(Path, List)}, which logs its warnings.
   *
   * @param warnings receives one message for each deprecated or misleading key or value
   */
  public static FederationConfig load(Path file, List<String> settings, Consumer<String> warnings)
      throws ConfigException {
    return evaluate(file, settings, List.of(), warnings, ConfigAssembly::assemble);
  }

  /** Like {@link #load(Path, List)} with other defaults for some keys. */
  public static FederationConfig loadWithDefaults(
      Path file, List<String> settings, List<HostDefault> defaults, Consumer<String> warnings)
      throws ConfigException {
    return evaluate(file, settings, defaults, warnings, ConfigAssembly::assemble);
  }

  /**
   * Reads a configuration and lists every key with its value, in the order of the documentation.
   *
   * @param file YAML, or null to have settings alone
   * @param settings as in {@link #load(Path, List)}
   */
  public static List<EffectiveValue> effective(Path file, List<String> settings)
      throws ConfigException {
    return evaluate(file, settings, List.of(), LOG::warn, EffectiveValues::of);
  }

  /**
   * The protection that settings ask for, directly or by a preset. Unlike {@link #load}, this does
   * not require the keys of that protection, so a caller can create them first.
   *
   * @param settings as in {@link #load(Path, List)}
   * @return empty if the setting is invalid, which {@link #load} reports
   */
  public static Optional<Protection.Kind> protection(List<String> settings) {
    Map<String, ConfigEntry> given = new HashMap<>();
    for (String setting : settings) {
      String[] parts = setting.split("=", 2);
      if (parts.length == 2) {
        given.put(parts[0], new ConfigEntry(parts[0], parts[1], "--set"));
      }
    }
    ConfigValues values = new ConfigValues(given, new ConfigErrors());
    return values.has(PrivacyKeys.KIND)
        ? Optional.of(values.get(PrivacyKeys.KIND))
        : Optional.empty();
  }

  /**
   * Returns the keys that a file and settings state, by their current names, without validation.
   */
  @Internal
  public static Map<String, String> given(Path file, List<String> settings) throws ConfigException {
    ConfigErrors errors = new ConfigErrors();
    Map<String, String> texts = new TreeMap<>();
    entries(file, settings, errors, warning -> {}).values().stream()
        .filter(entry -> entry.text() != null)
        .forEach(entry -> texts.put(entry.path(), entry.text()));
    errors.throwIfAny(source(file));
    return texts;
  }

  private static String source(Path file) {
    return file == null ? "configuration" : file.toString();
  }

  /** Validation calls the methods of plug-ins, so a failure may have to name one. */
  private static <T> T evaluate(
      Path file,
      List<String> settings,
      List<HostDefault> defaults,
      Consumer<String> warnings,
      Function<ConfigValues, T> result)
      throws ConfigException {
    try {
      return result.apply(values(file, settings, defaults, warnings));
    } catch (RuntimeException | LinkageError e) {
      PluginException.throwIfCausedByPlugin(e);
      throw e;
    }
  }

  private static Map<String, ConfigEntry> entries(
      Path file, List<String> settings, ConfigErrors errors, Consumer<String> warnings)
      throws ConfigException {
    String source = source(file);
    GivenEntries given =
        new GivenEntries(errors, warning -> warnings.accept(source + ": " + warning));
    if (file != null) {
      String yaml = read(file, errors);
      YamlEntries.read(yaml, errors, given::add);
      if (errors.concern("")) {
        // Half a file would miss keys that the whole has: that would hide what is wrong.
        errors.throwIfAny(source);
      }
    }
    for (String setting : settings) {
      int equals = setting.indexOf('=');
      if (equals < 1) {
        errors.add("", "--set", "found '%s', expected key=value".formatted(setting));
      } else {
        String path = setting.substring(0, equals);
        given.add(new ConfigEntry(path, setting.substring(equals + 1), "--set"));
      }
    }
    return given.translate();
  }

  private static ConfigValues values(
      Path file, List<String> settings, List<HostDefault> defaults, Consumer<String> warnings)
      throws ConfigException {
    String source = source(file);
    ConfigErrors errors = new ConfigErrors();
    Map<String, ConfigEntry> entries = entries(file, settings, errors, warnings);
    ConfiguredPlugins.install(file, entries, errors);
    defaults.forEach(each -> each.addTo(entries));
    ConfigValues values = new ConfigValues(entries, errors);
    ConfigValidation.find(values, errors);
    errors.throwIfAny(source);
    values
        .get(RoundKeys.STOP_METRIC)
        .filter(metric -> values.get(RoundKeys.STOP_DIRECTION) == StopPolicy.Direction.AUTO)
        .flatMap(StopMetricWarning::of)
        .ifPresent(warning -> warnings.accept(source + ": " + warning));
    return values;
  }

  private static String read(Path file, ConfigErrors errors) {
    try {
      return TextFile.read(file, YamlEntries.LIMIT_MIB).text();
    } catch (NoSuchFileException e) {
      errors.add("", "", "no such file; work in its folder, pass another, or use --set");
    } catch (TextFile.RefusedException e) {
      errors.add("", "", e.problem());
    } catch (IOException e) {
      errors.add("", "", "cannot be read: " + e);
    }
    return "";
  }
}
