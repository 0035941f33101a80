// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Command;

/** {@code anabranch migrate}. */
@Command(
    name = "migrate",
    description = {
      "Convert data of the preview release, leaving the original intact.",
      "Data of later releases needs no migration. See docs/migrating.md."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {MigrateFederationCommand.class, MigrateClientCommand.class})
final class MigrateCommand {}
