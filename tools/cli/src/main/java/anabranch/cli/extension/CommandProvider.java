// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.extension;

import java.util.Map;
import picocli.CommandLine;

/** Contributes a module's commands. Register it in {@code META-INF/services}. */
public interface CommandProvider {

  /**
   * Creates the commands.
   *
   * @return new instances, keyed by full name, such as {@code bench} or {@code model plan}
   */
  Map<String, CommandLine> commands();
}
