// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.topics.Difference;
import anabranch.kafka.topics.RightsState;
import anabranch.kafka.topics.TopicSettings;
import anabranch.kafka.topics.TopicSetup;
import anabranch.kafka.topics.TopicState;
import java.io.PrintWriter;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.kafka.common.acl.AclBinding;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch topics create}. */
@Command(
    name = "create",
    description = {
      "Create missing topics and report existing ones whose settings differ.",
      "Exits with status 1 if any topic still differs."
    })
final class TopicsCreateCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--correct",
      description =
          "Also correct topic settings. With --acls, also remove excess permissions on this"
              + " federation.")
  private boolean correct;

  @Option(
      names = "--acls",
      description =
          "Also grant the users in kafka.users.* the ACLs that they need, and report excess"
              + " permissions.")
  private boolean acls;

  @Override
  public Integer call() throws ConfigException {
    FederationConfig config = options.load();
    if (acls && config.kafka().users().isEmpty()) {
      throw new ParameterException(
          spec.commandLine(),
          "--acls requires the Kafka principals: set kafka.users.job,"
              + " kafka.users.clients and kafka.users.operators");
    }
    List<TopicSettings> table = FederationTopics.table(config);
    try (TopicSetup setup = FederationTopics.connect(config)) {
      List<TopicState> states = correct ? setup.createAndCorrect(table) : setup.create(table);
      FederationTopics.print(states, spec.commandLine().getOut());
      if (correct
          && states.stream()
              .flatMap(s -> s.differences().stream())
              .anyMatch(Difference::correctable)) {
        spec.commandLine()
            .getOut()
            .println(
                "the brokers ignore the settings that still differ: see 'Managed brokers' in docs/topics.md");
      }
      if (acls) {
        allow(setup, config);
      }
      return states.stream().allMatch(TopicState::asWanted) ? 0 : 1;
    }
  }

  private void allow(TopicSetup setup, FederationConfig config) {
    RightsState found = setup.allow(config.topics(), config.kafka().users());
    List<AclBinding> taken = correct ? setup.takeAway(config.topics(), found.beyond()) : List.of();
    PrintWriter out = spec.commandLine().getOut();
    out.printf("ACLs: %d, of which %d are new%n", found.wanted().size(), found.missing().size());
    for (AclBinding rule : found.beyond()) {
      out.printf(
          "%s: %s%n", taken.contains(rule) ? "removed ACL" : "excess ACL", RightsState.words(rule));
    }
  }
}
