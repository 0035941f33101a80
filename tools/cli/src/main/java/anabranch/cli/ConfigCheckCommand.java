// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.ConfigWarnings;
import anabranch.job.config.ConvergenceCheck;
import anabranch.job.config.ExposureWarning;
import anabranch.job.config.FederationConfig;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code anabranch config check}. */
@Command(
    name = "check",
    description = "Validate a configuration and report its errors and warnings.")
final class ConfigCheckCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Parameters(arity = "0..1", paramLabel = "FILE", description = "Same as --config.")
  private Path file;

  @Option(
      names = "--clients",
      paramLabel = "N",
      description = "Expected number of sites, for warnings (default: cohort.min-available).")
  private Integer clients;

  @Option(
      names = "--stages",
      paramLabel = "N",
      description =
          "Number of stages, for warnings (default: the number of sizes in"
              + " cohort.required-memory).")
  private Integer stages;

  @Override
  public Integer call() throws ConfigException {
    if (clients != null && clients < 1 || stages != null && stages < 1) {
      throw new ParameterException(spec.commandLine(), "--clients and --stages must be at least 1");
    }
    FederationConfig config =
        options
            .at(file)
            .load(warning -> spec.commandLine().getOut().println("warning: " + warning));
    ConvergenceCheck.requireTrainable(config, options.source());
    spec.commandLine()
        .getOut()
        .printf("%s is valid, for federation '%s'%n", options.source(), config.federation());
    ConfigWarnings.of(
            config,
            clients == null ? config.cohort().minAvailable() : clients,
            stages == null ? config.cohort().requiredMemoryBytes().size() : stages)
        .forEach(warning -> spec.commandLine().getOut().println("warning: " + warning));
    ExposureWarning.of(config)
        .ifPresent(warning -> spec.commandLine().getOut().println("warning: " + warning));
    return 0;
  }
}
