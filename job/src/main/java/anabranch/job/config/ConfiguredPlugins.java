// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.udf.choice.PluginException;
import anabranch.udf.choice.Plugins;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.Function;

/**
 * Installs the jars of the key {@code plugins}, before the keys that may name their methods are
 * read.
 */
final class ConfiguredPlugins {

  private ConfiguredPlugins() {}

  /**
   * @param file the configuration file, or null
   */
  static void install(Path file, Map<String, ConfigEntry> entries, ConfigErrors errors) {
    ConfigEntry entry = entries.get(OperationKeys.PLUGINS.path());
    if (entry == null || entry.text() == null) {
      return;
    }
    Function<String, Path> resolve =
        entry.origin().equals("--set") ? Path::of : file::resolveSibling;
    try {
      OperationKeys.PLUGINS
          .type()
          .parse(entry.text())
          .ifPresent(jars -> Plugins.install(jars.stream().map(resolve).toList()));
    } catch (PluginException | InvalidPathException e) {
      errors.add(entry, e.getMessage());
    } catch (IllegalArgumentException e) {
      // ConfigValues reports a malformed list, as it does for every key.
    }
  }
}
