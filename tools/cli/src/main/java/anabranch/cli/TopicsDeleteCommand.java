// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.topics.TopicSetup;
import anabranch.protocol.Topic;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch topics delete}. */
@Command(
    name = "delete",
    description = {
      "Delete the topics and all their records, including the model and its history.",
      "A roster with sites is kept, so that their invitations stay valid."
    })
final class TopicsDeleteCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--yes",
      paramLabel = "FEDERATION",
      required = true,
      description = "The federation's name, to confirm. This cannot be undone.")
  private String confirmed;

  @Option(
      names = "--roster",
      description = "Delete the roster too. Every site then needs a new invitation.")
  private boolean withRoster;

  @Override
  public Integer call() throws ConfigException {
    FederationConfig config = options.load();
    if (!confirmed.equals(config.federation())) {
      throw new ParameterException(
          spec.commandLine(),
          "--yes names federation '%s', but the configuration is for '%s'"
              .formatted(confirmed, config.federation()));
    }
    try (TopicSetup setup = FederationTopics.connect(config)) {
      String roster = config.topics().roster();
      boolean keep = !withRoster && setup.hasRecords(roster);
      List<String> names =
          Stream.of(Topic.values())
              .map(config.topics()::of)
              .filter(name -> !(keep && name.equals(roster)))
              .toList();
      FederationTopics.print(setup.deleteNamed(names), spec.commandLine().getOut());
      if (keep) {
        spec.commandLine()
            .getOut()
            .printf("%s is kept, so invitations stay valid. --roster deletes it too%n", roster);
      }
    }
    return 0;
  }
}
