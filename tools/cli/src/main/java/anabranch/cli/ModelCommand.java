// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Command;

/** {@code anabranch model}. */
@Command(
    name = "model",
    description = {
      "Initialize, inspect and export a federation's model.",
      "Profile training memory and plan stages for a memory limit."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {ModelInitCommand.class, ModelInfoCommand.class, ModelExportCommand.class})
final class ModelCommand {}
