// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.RoundReport;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code anabranch evaluate}. */
@Command(
    name = "evaluate",
    description = "Evaluate the latest model on the sites' held-out data and show the results.")
final class EvaluateCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Override
  public Integer call() throws ConfigException {
    RoundReport report = ControlCommand.jobOf(options).evaluate();
    if (report.metrics().isEmpty()) {
      throw new IllegalStateException(
          "round %d is %s%s. %s"
              .formatted(
                  report.round(),
                  report.outcome(),
                  report.note().isEmpty() ? "" : " (" + report.note() + ")",
                  report.advice())
              .strip());
    }
    List<String> names =
        report.metrics().keySet().stream()
            .filter(name -> !name.equals("heldOutSamples"))
            .sorted()
            .toList();
    TextTable table =
        new TextTable(
            Stream.concat(Stream.of("version " + report.modelVersion(), "samples"), names.stream())
                .toArray(String[]::new));
    long samples = 0;
    for (Contribution each : report.contributions()) {
      if (!each.metrics().isEmpty()) {
        samples += each.weight();
        table.row(row(each.clientId(), each.weight(), each.metrics(), names));
      }
    }
    table.row(row("all, weighted", samples, report.metrics(), names));
    table.print(spec.commandLine().getOut());
    return 0;
  }

  private static Object[] row(
      String who, long samples, Map<String, Double> metrics, List<String> names) {
    return Stream.concat(
            Stream.of(who, samples),
            names.stream()
                .map(name -> metrics.containsKey(name) ? "%.4f".formatted(metrics.get(name)) : ""))
        .toArray();
  }
}
