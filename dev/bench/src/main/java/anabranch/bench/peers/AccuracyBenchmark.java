// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;

/** Compares the time to a test accuracy, dense and with each system's compression. Linux only. */
public final class AccuracyBenchmark {

  /** The accuracy of the published comparison. It was chosen before any run. */
  public static final String TARGET = "0.84";

  private static final int MAX_ROUNDS = 40;
  private static final String HEADINGS = "%-26s %-16s %8s %6s %8s %12s %13s %8s %8s%n";
  private static final String ROW = "%-26s %-16s %8.1f %6d %8.4f %12.1f %13.1f %8.2f %8.2f%s%n";

  private record Row(PythonPeer system, Workload workload) {}

  private final List<Row> rows = new ArrayList<>();
  private final List<AccuracyRun.Result> results = new ArrayList<>();
  private final PeerSetup setup;
  private final PrintStream out;

  /**
   * Installs what is missing.
   *
   * @param only the compressions to run, such as {@code dense}; all if empty
   * @throws IOException that says what to do, if a system cannot be installed
   */
  public AccuracyBenchmark(
      Collection<PeerName> names, Collection<String> only, PeerSetup setup, PrintStream out)
      throws IOException, InterruptedException {
    this.setup = setup;
    this.out = out;
    TreeSet<String> offered = new TreeSet<>();
    for (PeerName name : new TreeSet<>(names)) {
      PythonPeer system = setup.withPythonSites(name, out);
      List<String> compressions = new ArrayList<>(List.of(Workload.DENSE));
      compressions.addAll(system.compressions());
      offered.addAll(compressions);
      compressions.stream()
          .filter(compression -> only.isEmpty() || only.contains(compression))
          .forEach(compression -> rows.add(new Row(system, Workload.fashionMnist(compression))));
    }
    if (!offered.containsAll(only)) {
      throw new IllegalArgumentException(
          "--compression is %s, but these systems offer %s".formatted(only, offered));
    }
    for (Row row : rows) {
      row.system().python(row.workload());
    }
  }

  /** Runs each row once, with new processes, and prints the table. */
  public void run(double target) throws Exception {
    double load = ManagementFactory.getOperatingSystemMXBean().getSystemLoadAverage();
    for (Row row : rows) {
      out.printf("%s, %s%n", row.system().name(), row.workload().compression());
      try (Deployment deployment =
          new Deployment(row.workload(), row.system().python(row.workload()), setup.link())) {
        results.add(new AccuracyRun(row.system(), deployment, out).play(target, MAX_ROUNDS));
      }
      print(results.get(results.size() - 1));
    }
    out.printf(
        "%nTime to a test accuracy of %s; %s; load before: %.1f%n",
        target, LinkLabel.of(setup.link()), load);
    out.printf(
        HEADINGS,
        "",
        "compression",
        "seconds",
        "rounds",
        "accuracy",
        "server CPU s",
        "clients CPU s",
        "MB down",
        "MB up");
    results.forEach(this::print);
    out.println();
  }

  private void print(AccuracyRun.Result result) {
    out.printf(
        ROW,
        result.system(),
        result.compression(),
        result.seconds(),
        result.rounds(),
        result.accuracies().get(result.rounds() - 1),
        result.serverCpuSeconds(),
        result.clientsCpuSeconds(),
        result.bytesDown() / 1e6,
        result.bytesUp() / 1e6,
        result.reached() ? "" : "  not reached");
  }

  /** All figures in one line. */
  public String json() throws JsonProcessingException {
    return new ObjectMapper()
        .writeValueAsString(Map.of("accuracy", results, "link", LinkLabel.of(setup.link())));
  }
}
