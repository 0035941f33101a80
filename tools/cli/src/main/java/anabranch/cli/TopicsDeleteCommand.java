// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.topics.TopicSetup;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch topics delete}. */
@Command(
    name = "delete",
    description = "Delete the topics and all their records, including the model and its history.")
final class TopicsDeleteCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--yes",
      paramLabel = "FEDERATION",
      required = true,
      description = "The federation's name, to confirm. This cannot be undone.")
  private String confirmed;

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
      FederationTopics.print(setup.delete(config.topics()), spec.commandLine().getOut());
    }
    return 0;
  }
}
