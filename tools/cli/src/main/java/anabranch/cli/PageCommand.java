// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.server.dashboard.Dashboard;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code anabranch page}. */
@Command(
    name = "page",
    description =
        "Serve a federation's dashboard until Ctrl-C. Anyone with the printed URL can"
            + " control the run.")
final class PageCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;
  @Mixin private PageOptions where;

  @Override
  public Integer call() throws ConfigException, IOException, InterruptedException {
    if (options.run().isGiven()
        && !spec.commandLine().getParseResult().hasMatchedOption("--port")) {
      // The server's own dashboard has the default port.
      spec.findOption("--port").setValue(0);
    }
    Dashboard page = where.open(options.load(), spec.commandLine().getOut());
    try (page) {
      Thread.currentThread().join();
    }
    return 0;
  }
}
