// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.bench.outage.OutageExperiment;
import anabranch.bench.outage.OutagePage;
import anabranch.bench.outage.OutageResult;
import anabranch.bench.outage.OutageSettings;
import anabranch.bench.outage.OutageSystem;
import anabranch.experiments.PublishedRuns;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code anabranch experiment outage}. */
@Command(
    name = "outage",
    sortOptions = false,
    description = {
      "Runs a federation of sites whose lines are cut for minutes, and kills its processes, all at random"
          + " moments.",
      "Each site has a network namespace of its own: that takes Linux, and root or the right to make user"
          + " namespaces. A run that was stopped goes on where it stood when the command is given again."
    })
final class ExperimentOutageCommand implements Callable<Integer> {

  @Option(
      names = "--system",
      defaultValue = "anabranch",
      description = "anabranch or flare (default: anabranch)")
  private OutageSystem system;

  @Option(names = "--sites", defaultValue = "7", description = "that take part (default: 7)")
  private int sites;

  @Option(
      names = "--model",
      defaultValue = "1",
      paramLabel = "MB",
      description = "size of the model, 10^6 bytes each (default: 1)")
  private int megabytes;

  @Option(names = "--rounds", defaultValue = "20", description = "to complete (default: 20)")
  private int rounds;

  @Option(
      names = "--training",
      defaultValue = "1",
      paramLabel = "SECONDS",
      description = "that a site trains in a round (default: 1)")
  private int training;

  @Option(
      names = "--cut",
      defaultValue = "5",
      paramLabel = "SECONDS",
      description = "that each line is dead once; 0 for never (default: 5)")
  private int cut;

  @Option(
      names = "--seed",
      defaultValue = "1",
      description = "of what is trained and of the moments of all faults (default: 1)")
  private long seed;

  @Option(
      names = "--state-backend",
      defaultValue = "hashmap",
      description = "hashmap or rocksdb (default: hashmap)")
  private String stateBackend;

  @Option(
      names = "--kills",
      defaultValue = "3",
      paramLabel = "NUMBER",
      description =
          "of processes: in turn a site, the TaskManager, the JobManager and the broker (default: 3)")
  private int kills;

  @Option(
      names = "--harsh",
      description =
          "besides, the broker is away for two minutes, its disk is full, the TaskManager stands still, and"
              + " clocks are an hour apart: takes root, a loop device and the program faketime")
  private boolean harsh;

  @Option(
      names = "--folder",
      defaultValue = "runs/outage",
      paramLabel = "FOLDER",
      description =
          "for all that the run has on disk, taken away when it has succeeded (default: runs/outage)")
  private Path folder;

  @Option(
      names = "--out",
      defaultValue = "runs/experiment-quick",
      paramLabel = "FOLDER",
      description =
          "where page, pictures and results go, beside those of earlier runs (default:"
              + " runs/experiment-quick)")
  private Path out;

  @Option(names = "--report", description = "makes no run, only writes what is there")
  private boolean report;

  @Override
  public Integer call() throws Exception {
    if (report) {
      page().write();
      return 0;
    }
    OutageSettings settings =
        new OutageSettings(
            system, sites, megabytes, rounds, training, cut, seed, stateBackend, kills, harsh);
    OutageExperiment experiment = new OutageExperiment(settings, folder, System.out);
    OutageResult result = experiment.run();
    page().add(result);
    if (result.isAsUndisturbed()) {
      experiment.forget();
    }
    System.out.printf(
        "%d of %d rounds, %d epochs trained twice, %s; written to %s%n",
        result.completedRounds(),
        rounds,
        result.repeatedEpochs(),
        result.isAsUndisturbed()
            ? "every update is in the model once"
            : "not the model of an undisturbed run: logs and data stay in " + folder,
        out.resolve("outage.md"));
    return result.isAsUndisturbed() ? 0 : 1;
  }

  private OutagePage page() {
    return PublishedRuns.of(out)
        .map(published -> new OutagePage(out, published.resolve("outage")))
        .orElseGet(() -> new OutagePage(out));
  }
}
