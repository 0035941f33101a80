// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Command;

/** {@code anabranch clients}. */
@Command(
    name = "clients",
    description = {
      "Says to which key each client's name belongs.",
      "With 'auth: signed' the job takes from a client only what is signed with its key."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      ClientsKeyCommand.class,
      ClientsEnrolCommand.class,
      ClientsRevokeCommand.class,
      ClientsListCommand.class
    })
final class ClientsCommand {}
