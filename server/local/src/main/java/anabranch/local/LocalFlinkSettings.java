// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import java.nio.file.Path;
import java.util.Map;

/**
 * What a local Flink cluster consists of.
 *
 * @param webPort TCP port of the web UI and the REST API on localhost, 0 for a free one
 * @param taskManagers their number, at least 0
 * @param slots of each TaskManager
 * @param directory of checkpoints, savepoints and temporary files, created when missing and kept
 *     after the end; null for a fresh temporary one that is deleted at the end
 * @param properties of Flink, in place of those that it would have
 */
public record LocalFlinkSettings(
    int webPort, int taskManagers, int slots, Path directory, Map<String, String> properties) {

  public LocalFlinkSettings {
    properties = Map.copyOf(properties);
  }

  /** One TaskManager with two slots, a free port, and checkpoints that vanish with the cluster. */
  public static LocalFlinkSettings temporary() {
    return new LocalFlinkSettings(0, 1, 2, null, Map.of());
  }

  /** The same with files that stay. */
  public static LocalFlinkSettings keptIn(Path directory) {
    return new LocalFlinkSettings(0, 1, 2, directory, Map.of());
  }

  /** The same with the web UI on this port. */
  public LocalFlinkSettings withWebPort(int port) {
    return new LocalFlinkSettings(port, taskManagers, slots, directory, properties);
  }

  /** The same with other TaskManagers. */
  public LocalFlinkSettings withTaskManagers(int number, int slotsOfEach) {
    return new LocalFlinkSettings(webPort, number, slotsOfEach, directory, properties);
  }

  /** The same with properties of Flink's own. */
  public LocalFlinkSettings withProperties(Map<String, String> more) {
    return new LocalFlinkSettings(webPort, taskManagers, slots, directory, more);
  }
}
