// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;

/** Commands that change the machine, and say nothing if all is well. */
final class Shell {

  private static final int PATIENCE_SECONDS = 20;

  private Shell() {}

  /**
   * Runs a script up to its first failure.
   *
   * @throws IOException with all that it said, if it fails
   */
  static void run(String script) throws IOException, InterruptedException {
    Process shell = new ProcessBuilder("sh", "-ec", script).redirectErrorStream(true).start();
    String said = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    if (!shell.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS) || shell.exitValue() != 0) {
      throw new IOException("%s%n%s".formatted(said.strip(), script));
    }
  }
}
