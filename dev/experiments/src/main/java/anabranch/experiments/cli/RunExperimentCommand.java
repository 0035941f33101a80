// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.cli;

import anabranch.experiments.Cell;
import anabranch.experiments.Experiment;
import anabranch.experiments.ExperimentRunner;
import anabranch.experiments.Scale;
import anabranch.experiments.Settings;
import anabranch.testbed.federation.ExecutionMode;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code anabranch experiment NAME}, the same for every experiment. */
@Command(sortOptions = false)
final class RunExperimentCommand<S extends Settings> implements Callable<Integer> {

  /** What its help says behind the experiment's description. */
  static final String RUNS =
      "Finished runs are stored and not repeated, and concurrent processes share the work. At the"
          + " end, the page, plots and JSON summary are written from all stored runs.";

  private static final Path OUTPUT = Path.of("runs/results");
  private static final Path QUICK_OUTPUT = Path.of("runs/experiment-quick");

  private final Experiment<S> experiment;

  /** What is done instead of making the table's runs. */
  private static final class Mode {

    @Option(names = "--quick", description = "Run a small version in under three minutes.")
    private boolean quick;

    @Option(
        names = "--tune",
        description =
            "Run the hyperparameter search, on seeds 101 and 102 and part of the training"
                + " data.")
    private boolean tune;

    @Option(
        names = "--report",
        description = "Write the page from the stored runs without running anything.")
    private boolean report;
  }

  @ArgGroup private Mode mode = new Mode();

  @Option(
      names = {"--method", "--preset"},
      split = NameList.COMMA,
      splitSynopsisLabel = ",",
      paramLabel = "NAME",
      description = "Comma-separated methods (default: those in the published table).")
  private List<String> methods = List.of();

  @Option(
      names = {"--scenario", "--partition"},
      split = NameList.COMMA,
      splitSynopsisLabel = ",",
      paramLabel = "NAME",
      description =
          "Comma-separated scenarios, such as data splits (default: those in the published"
              + " table).")
  private List<String> scenarios = List.of();

  @Option(
      names = "--seed",
      split = ",",
      paramLabel = "SEED",
      description = "Comma-separated random seeds (default: those in the published table).")
  private List<Long> seeds = List.of();

  @Option(
      names = "--rounds",
      paramLabel = "N",
      description = "Rounds per run (default: as in the published table).")
  private Integer rounds;

  @Option(
      names = "--where",
      defaultValue = "driver",
      description =
          "Where to run: cluster (Kafka and Flink) or driver (one thread, with identical"
              + " results) (default: driver).")
  private ExecutionMode where;

  @Option(
      names = "--data",
      paramLabel = "FOLDER",
      description =
          "Directory with all 60,000 training images, for experiments that need them"
              + " (default: /usr/share/datasets/fashion-mnist, from the Debian and Ubuntu package"
              + " dataset-fashion-mnist). For scalefl-cifar, the directory of CIFAR-10.")
  private Path data;

  @Option(
      names = "--out",
      paramLabel = "FOLDER",
      description =
          "Output directory (default: runs/results, which starts with the published tuning"
              + " runs). Use dev/experiments/results to extend the published results.")
  private Path out;

  RunExperimentCommand(Experiment<S> experiment) {
    this.experiment = experiment;
  }

  @Override
  public Integer call() throws Exception {
    Scale scale = mode.quick ? experiment.quickScale() : experiment.scale();
    ExperimentRunner<S> runner =
        new ExperimentRunner<>(
            experiment, output(), rounds == null ? scale : scale.withRounds(rounds), System.out);
    if (out == null && !mode.quick && !mode.tune) {
      runner.takeTuningOf(
          Path.of(System.getProperty("anabranch.home", "."), "dev", "experiments", "results"));
    }
    if (mode.tune) {
      runner.tune(methods, Optional.ofNullable(data));
    } else if (!mode.report) {
      List<Cell> cells =
          mode.quick ? experiment.quickCells() : runner.cells(methods, scenarios, seeds);
      runner.fill(cells, where, Optional.ofNullable(data));
    }
    runner.report();
    return 0;
  }

  private Path output() {
    if (out != null) {
      return out;
    }
    return mode.quick ? QUICK_OUTPUT : OUTPUT;
  }
}
