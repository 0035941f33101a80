// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.experiments.Cell;
import anabranch.experiments.ExecutionMode;
import anabranch.experiments.Experiment;
import anabranch.experiments.ExperimentRunner;
import anabranch.experiments.Scale;
import anabranch.experiments.Settings;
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
      "Finished runs are kept, one file each, and not made again; processes that are started beside"
          + " each other share the work. At the end page, plots and an array of all runs are written"
          + " from what is there.";

  private static final Path OUTPUT = Path.of("runs/results");
  private static final Path QUICK_OUTPUT = Path.of("runs/experiment-quick");

  /** A comma inside parentheses belongs to a name. */
  private static final String COMMA = " *,(?![^(]*\\)) *";

  private final Experiment<S> experiment;

  /** What is done instead of making the table's runs. */
  private static final class Mode {

    @Option(names = "--quick", description = "a small version in less than three minutes")
    private boolean quick;

    @Option(
        names = "--tune",
        description =
            "makes the runs from which settings are chosen: seeds 101 and 102, a tenth of the"
                + " training data")
    private boolean tune;

    @Option(names = "--report", description = "makes no run, only writes what is there")
    private boolean report;
  }

  @ArgGroup private Mode mode = new Mode();

  @Option(
      names = {"--method", "--preset"},
      split = COMMA,
      splitSynopsisLabel = ",",
      paramLabel = "NAME",
      description = "separated by commas (default: those of the table)")
  private List<String> methods = List.of();

  @Option(
      names = {"--scenario", "--partition"},
      split = COMMA,
      splitSynopsisLabel = ",",
      paramLabel = "NAME",
      description =
          "what methods are compared under, such as the split of the data; separated by commas"
              + " (default: those of the table)")
  private List<String> scenarios = List.of();

  @Option(
      names = "--seed",
      split = ",",
      paramLabel = "SEED",
      description = "separated by commas (default: those of the table)")
  private List<Long> seeds = List.of();

  @Option(
      names = "--rounds",
      paramLabel = "N",
      description = "of a run (default: those of the table)")
  private Integer rounds;

  @Option(
      names = "--where",
      defaultValue = "driver",
      description =
          "cluster (through a broker and Flink) or driver (in one thread; the same bits)"
              + " (default: driver)")
  private ExecutionMode where;

  @Option(
      names = "--data",
      paramLabel = "FOLDER",
      description =
          "folder with all 60,000 training images, where they are needed (default:"
              + " /usr/share/datasets/fashion-mnist, where the package dataset-fashion-mnist of Debian"
              + " and Ubuntu puts them)")
  private Path data;

  @Option(
      names = "--out",
      paramLabel = "FOLDER",
      description =
          "where results lie (default: runs/results, which begins with the published runs of tuning; docs/results has all)")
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
      runner.takeTuningOf(Path.of(System.getProperty("anabranch.home", "."), "docs", "results"));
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
