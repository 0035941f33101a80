// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.FederationConfig;
import picocli.CommandLine;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;

/** The option that bounds how many samples count for one site. */
final class SampleBoundOption {
  @Option(
      names = "--max-samples",
      paramLabel = "N",
      description =
          "Maximum sample count for this site, whatever it declares. Requires auth: signed.")
  private Long maxSamples;

  /** The bound, or null if none was given. */
  Long value(FederationConfig config, CommandLine command) {
    if (maxSamples != null && maxSamples < 1) {
      throw new ParameterException(command, "--max-samples must be at least 1, not " + maxSamples);
    }
    if (maxSamples != null && !config.signed()) {
      throw new ParameterException(
          command,
          "--max-samples requires auth: signed, because with auth: open a site can use any name. Set auth to signed, or cap all sites with round.max-samples");
    }
    return maxSamples;
  }
}
