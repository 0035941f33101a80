// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Command;

/** {@code anabranch clients}. */
@Command(
    name = "clients",
    description = {
      "Manage the signing keys and logins of sites.",
      "With 'auth: signed', the job accepts only records signed with the site's enrolled key."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      ClientsKeyCommand.class,
      ClientsEnrolCommand.class,
      ClientsRevokeCommand.class,
      ClientsListCommand.class
    })
final class ClientsCommand {}
