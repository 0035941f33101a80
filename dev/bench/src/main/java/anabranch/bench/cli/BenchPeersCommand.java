// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.peers.AccuracyBenchmark;
import anabranch.bench.peers.PeerName;
import anabranch.bench.peers.PeerSetup;
import anabranch.bench.peers.PeersBenchmark;
import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.LinkEmulator;
import anabranch.client.link.Bandwidth;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code anabranch bench peers}. */
@Command(
    name = "peers",
    sortOptions = false,
    description = {
      "Compare round times, or the time to an accuracy, with NVIDIA FLARE and Flower.",
      "Both are installed with pip in separate environments. Without --suite, the last line of output is JSON."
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
      description = {
        "Systems to compare: anabranch (minimal Java clients), anabranch-python, flare, flare-tuned, flower, flower-tuned.",
        "Default: all; with --accuracy, anabranch-python and the tuned ones."
      })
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
      description = "Timed rounds per run (default: 5; with --suite, it depends on the task).")
  private int rounds;

  @Option(
      names = "--link",
      paramLabel = "BANDWIDTH",
      description =
          "Each site's bandwidth in each direction (default: unlimited; 10mbit with --accuracy).")
  private String link;

  @Option(
      names = "--round-trip",
      paramLabel = "MILLISECONDS",
      description = "Each site's round-trip time (default: 0; 50 with --accuracy or --suite).")
  private Integer roundTrip;

  @Option(
      names = "--accuracy",
      arity = "0..1",
      paramLabel = "TARGET",
      fallbackValue = AccuracyBenchmark.TARGET,
      description =
          "Instead of timing rounds, train on Fashion-MNIST to this test accuracy (default: "
              + AccuracyBenchmark.TARGET
              + ").")
  private Double accuracy;

  @Option(
      names = "--compression",
      split = NameList.COMMA,
      splitSynopsisLabel = ",",
      paramLabel = "NAME",
      description = "With --accuracy, run only these rows, such as dense (default: all).")
  private List<String> compressions = List.of();

  @Option(
      names = "--torch-python",
      paramLabel = "FILE",
      defaultValue = "python3",
      description = "With --accuracy or --suite, an interpreter with PyTorch (default: python3).")
  private String torch;

  @Mixin private SuiteOptions suite;
  @Mixin private BenchCluster cluster;

  @Spec private CommandSpec command;

  @Override
  public Integer call() throws Exception {
    if (suite.folder != null) {
      refuse(
          "has no effect with --suite",
          "--case",
          "--systems",
          "--turns",
          "--warm-up",
          "--link",
          "--accuracy",
          "--compression",
          "--parallelism",
          "--state-backend",
          "--heap",
          "--flink",
          "--sync");
      boolean hasRounds = command.commandLine().getParseResult().hasMatchedOption("--rounds");
      suite.run(setup(Bandwidth.UNLIMITED, 50), hasRounds ? rounds : null);
      return 0;
    }
    refuse("needs --suite", "--tasks", "--rows", "--rates", "--seeds", "--report-only", "--page");
    if (accuracy == null) {
      refuse("needs --accuracy", "--compression", "--torch-python");
      timeRounds();
    } else {
      refuse("has no effect with --accuracy", "--case", "--turns", "--warm-up", "--rounds");
      train();
    }
    return 0;
  }

  private void refuse(String reason, String... options) {
    for (String option : options) {
      if (command.commandLine().getParseResult().hasMatchedOption(option)) {
        throw new IllegalArgumentException(option + " " + reason);
      }
    }
  }

  private PeerSetup setup(Bandwidth defaultLink, int defaultRoundTrip) {
    if (roundTrip != null && roundTrip < 0) {
      throw new IllegalArgumentException("--round-trip must not be negative");
    }
    return new PeerSetup(
        cluster.settings(),
        cluster.stateBackend,
        cluster.configuration,
        new LinkEmulator.Conditions(
            link == null ? defaultLink : Bandwidth.parse(link),
            Duration.ofMillis(roundTrip == null ? defaultRoundTrip : roundTrip),
            LinkEmulator.Cuts.NONE),
        PeerSetup.defaultProject(),
        torch);
  }

  private void train() throws Exception {
    if (!(accuracy > 0 && accuracy < 1)) {
      throw new IllegalArgumentException("--accuracy must be between 0 and 1, such as 0.84");
    }
    Set<PeerName> fastest =
        EnumSet.of(PeerName.ANABRANCH_PYTHON, PeerName.FLARE_TUNED, PeerName.FLOWER_TUNED);
    AccuracyBenchmark benchmark =
        new AccuracyBenchmark(
            systems == null ? fastest : systems,
            compressions,
            setup(Bandwidth.parse("10mbit"), 50),
            System.out);
    benchmark.run(accuracy);
    System.out.println(benchmark.json());
  }

  private void timeRounds() throws Exception {
    if (turns < 1 || rounds < 1) {
      throw new IllegalArgumentException("--turns and --rounds must be at least 1");
    }
    List<RoundCase> parsed = cases.stream().map(RoundCase::parse).toList();
    PeersBenchmark benchmark =
        new PeersBenchmark(
            systems == null ? EnumSet.allOf(PeerName.class) : systems,
            setup(Bandwidth.UNLIMITED, 0),
            System.out);
    for (RoundCase next : parsed) {
      benchmark.run(next, turns, Duration.ofSeconds(warmUp), rounds);
    }
    System.out.println(benchmark.json());
  }
}
