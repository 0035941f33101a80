// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.peers.PeerName;
import anabranch.bench.peers.PeersBenchmark;
import anabranch.bench.round.RoundCase;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code anabranch bench peers}. */
@Command(
    name = "peers",
    sortOptions = false,
    description = {
      "Compare round times with NVIDIA FLARE and Flower, using synthetic clients.",
      "Both are installed with pip in separate environments. The last line of output is" + " JSON."
    })
final class BenchPeersCommand implements Callable<Integer> {

  @Option(
      names = "--case",
      split = ",",
      paramLabel = "CLIENTSxPARAMETERS",
      defaultValue = "2x100,8x21797672",
      description = "Workloads to measure (default: 2x100,8x21797672).")
  private List<String> cases;

  @Option(
      names = "--systems",
      split = ",",
      defaultValue = "anabranch,flare,flower",
      description = "Systems to compare (default: anabranch,flare,flower).")
  private Set<PeerName> systems;

  @Option(
      names = "--turns",
      defaultValue = "2",
      description = "Runs per system, each with new processes (default: 2).")
  private int turns;

  @Option(
      names = "--warm-up",
      paramLabel = "SECONDS",
      defaultValue = "20",
      description = "Warm-up time per run; at least one round (default: 20).")
  private int warmUp;

  @Option(
      names = "--rounds",
      defaultValue = "5",
      description = "Timed rounds per run (default: 5).")
  private int rounds;

  @Mixin private BenchCluster cluster;

  @Override
  public Integer call() throws Exception {
    List<RoundCase> parsed = cases.stream().map(RoundCase::parse).toList();
    PeersBenchmark benchmark =
        new PeersBenchmark(
            systems, cluster.settings(), cluster.stateBackend, cluster.configuration, System.out);
    for (RoundCase next : parsed) {
      benchmark.run(next, turns, Duration.ofSeconds(warmUp), rounds);
    }
    System.out.println(benchmark.json());
    return 0;
  }
}
