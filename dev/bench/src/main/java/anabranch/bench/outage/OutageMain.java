// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.nio.file.Path;

/** Makes the run whose settings lie in a folder, inside of a {@link PrivateMachine}. */
public final class OutageMain {

  private OutageMain() {}

  /**
   * @param arguments the folder
   */
  public static void main(String[] arguments) throws Exception {
    Path folder = Path.of(arguments[0]);
    OutageSettings settings = OutageExperiment.settings(folder);
    int code = 1;
    try {
      OutageExperiment.writeResult(folder, new OutageRun(settings, folder, System.out).run());
      code = 0;
    } catch (Exception e) {
      e.printStackTrace(System.out);
    }
    // What still runs vanishes with this process.
    Runtime.getRuntime().halt(code);
  }
}
