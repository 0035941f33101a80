// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.udf.choice.PluginException;
import anabranch.udf.choice.Plugins;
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
   * @return false if the jars could not be installed, which is added to the errors
   */
  static boolean install(Path file, Map<String, ConfigEntry> entries, ConfigErrors errors) {
    ConfigEntry entry = entries.get(OperationKeys.PLUGINS.path());
    if (entry == null || entry.text() == null) {
      return true;
    }
    Function<String, Path> resolve =
        entry.origin().equals("--set") ? Path::of : file::resolveSibling;
    try {
      OperationKeys.PLUGINS
          .type()
          .parse(entry.text())
          .ifPresent(jars -> Plugins.install(jars.stream().map(resolve).toList()));
      return true;
    } catch (PluginException e) {
      errors.add(entry, e.getMessage());
    } catch (IllegalArgumentException e) {
      errors.add(
          entry,
          "found '%s', expected %s"
              .formatted(entry.text(), OperationKeys.PLUGINS.type().allowed()));
    }
    return false;
  }
}
