// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.legacy.ClientMigration;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code anabranch migrate client}. */
@Command(
    name = "client",
    description = {
      "Convert the state directory of a stopped Java client.",
      "The configuration names the new federation, which must have been migrated already."
    })
final class MigrateClientCommand implements Callable<Integer> {
  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--state",
      paramLabel = "DIR",
      required = true,
      description = "State directory of the preview release.")
  private Path state;

  @Option(
      names = "--output",
      paramLabel = "DIR",
      required = true,
      description = "New state directory.")
  private Path output;

  @Override
  public Integer call() throws ConfigException, IOException {
    FederationConfig config = options.load();
    ClientMigration.into(FederationOptions.reach(config), config.topics())
        .run(state, output)
        .print(spec.commandLine().getOut());
    return 0;
  }
}
