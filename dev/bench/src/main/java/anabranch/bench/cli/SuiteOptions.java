// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.peers.PeerSetup;
import anabranch.bench.peers.PeerSuite;
import anabranch.bench.peers.SuiteReport;
import anabranch.bench.peers.SuiteRow;
import anabranch.bench.peers.SuiteTask;
import anabranch.client.link.Bandwidth;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Option;

/** The options of {@code anabranch bench peers --suite}. */
final class SuiteOptions {

  @Option(
      names = "--suite",
      paramLabel = "DIR",
      description =
          "Run the published comparison, and write its runs, tables and plot to this folder."
              + " Runs that it already has are skipped.")
  Path folder;

  @Option(
      names = "--tasks",
      split = ",",
      paramLabel = "TASK",
      description = "With --suite: ${COMPLETION-CANDIDATES} (default: all).")
  private List<SuiteTask> tasks = List.of(SuiteTask.values());

  @Option(
      names = "--rows",
      split = ",",
      paramLabel = "ROW",
      description = "With --suite: ${COMPLETION-CANDIDATES} (default: depends on the task).")
  private List<SuiteRow> rows = List.of();

  @Option(
      names = "--rates",
      split = ",",
      paramLabel = "BANDWIDTH",
      description =
          "With --suite, the links of the tasks that train (default: 2mbit,10mbit; for resnet, 50mbit).")
  private List<String> rates = List.of();

  @Option(
      names = "--seeds",
      split = ",",
      paramLabel = "SEED",
      description = "With --suite, the seeds of the tasks that train (default: 1,2,3).")
  private List<Integer> seeds = List.of(1, 2, 3);

  @Option(
      names = "--report-only",
      description = "With --suite, only write the tables and the plot.")
  private boolean reportOnly;

  @Option(
      names = "--page",
      paramLabel = "FILE",
      description =
          "With --suite, also update the tables in this page, such as docs/benchmarks/README.md.")
  private Path page;

  /**
   * @param rounds null for each task's default
   */
  void run(PeerSetup setup, Integer rounds) throws Exception {
    if ((rounds != null && rounds < 1) || seeds.stream().anyMatch(seed -> seed < 1)) {
      throw new IllegalArgumentException("--rounds and --seeds must be at least 1");
    }
    if (!reportOnly) {
      new PeerSuite(folder, setup, System.out)
          .run(
              new PeerSuite.Selection(
                  tasks, rows, rates.stream().map(Bandwidth::parse).toList(), seeds, rounds));
    }
    SuiteReport report = new SuiteReport(folder);
    System.out.printf("%n%s", report.write());
    if (page != null) {
      report.insertInto(page);
    }
  }
}
