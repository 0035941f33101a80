// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import picocli.CommandLine.Command;

/** {@code anabranch topics}. */
@Command(
    name = "topics",
    description = "Create, describe and delete a federation's Kafka topics.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      TopicsCreateCommand.class,
      TopicsDescribeCommand.class,
      TopicsDeleteCommand.class
    })
final class TopicsCommand {}
