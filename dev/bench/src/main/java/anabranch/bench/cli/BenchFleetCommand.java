// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.fleet.FleetBenchmark;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code anabranch bench fleet}. */
@Command(
    name = "fleet",
    sortOptions = false,
    description = {
      "Measure the coordinator's cost for check-ins, rounds and snapshots with many" + " clients.",
      "Runs in this process, without a broker or cluster. The last line of output is" + " JSON."
    })
final class BenchFleetCommand implements Callable<Integer> {

  @Option(
      names = "--clients",
      split = ",",
      defaultValue = "10000,100000,1000000",
      description = "Fleet sizes to measure (default: 10000,100000,1000000).")
  private List<Integer> clients;

  @Option(
      names = "--cohort",
      defaultValue = "1000",
      description = "Clients per round (default: 1000).")
  private int cohort;

  @Option(names = "--rounds", defaultValue = "10", description = "Rounds to measure (default: 10).")
  private int rounds;

  @Option(
      names = "--set",
      paramLabel = "KEY=VALUE",
      description = "Federation configuration key. Repeatable.")
  private List<String> configuration = List.of();

  @Override
  public Integer call() throws Exception {
    FleetBenchmark benchmark = new FleetBenchmark(cohort, rounds, configuration, System.out);
    benchmark.run(clients);
    System.out.println(benchmark.json());
    return 0;
  }
}
