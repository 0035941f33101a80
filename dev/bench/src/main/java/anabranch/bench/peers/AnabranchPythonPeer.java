// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.testbed.ClusterSettings;
import anabranch.bench.testbed.RunningJob;
import anabranch.bench.testbed.Testbed;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.lowrank.SharedLowRank;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A broker, a JobManager and a TaskManager, and one {@code anabranch.join} process per site. */
final class AnabranchPythonPeer implements PythonPeer {

  private static final String SCRIPT = "anabranch_site.py";

  /** Asking for the job's status costs the JobManager CPU time. */
  private static final Duration STATUS_INTERVAL = Duration.ofSeconds(10);

  private final ClusterSettings cluster;
  private final String stateBackend;
  private final List<String> configuration;
  private final Path project;
  private final PrintStream out;
  private long nextStatus = System.nanoTime();

  /**
   * @param configuration of the federation beside the defaults, each of the form {@code key=value}
   * @param project the Python package's folder
   */
  AnabranchPythonPeer(
      ClusterSettings cluster,
      String stateBackend,
      List<String> configuration,
      Path project,
      PrintStream out) {
    this.cluster = cluster;
    this.stateBackend = stateBackend;
    this.configuration = List.copyOf(configuration);
    this.project = project;
    this.out = out;
  }

  @Override
  public String name() {
    return "Anabranch, Python sites";
  }

  /** A sparse preset that keeps the accuracy, and one that sends little. */
  @Override
  public List<String> compressions() {
    return List.of("top-k(0.1, f16)", "group-stc(1/25)");
  }

  /** Any key may change the result or the traffic. */
  @Override
  public boolean isFedAvg() {
    return configuration.isEmpty();
  }

  @Override
  public Path python(Workload workload) throws IOException, InterruptedException {
    return PythonEnvironment.forPackage(project, out).program("python");
  }

  @Override
  public void start(Deployment deployment) throws Exception {
    Workload workload = deployment.workload();
    List<String> settings = new ArrayList<>(settings(workload));
    settings.addAll(configuration);
    Testbed testbed = deployment.own(Testbed.start(cluster, deployment.links(), workload.sites()));
    deployment.addServer(new ProcessGroup(testbed::serverProcesses));
    FederationConfig config = testbed.federationWithoutModel(settings);
    Map<String, String> environment =
        Map.of("PYTHONPATH", project.resolve("src").toAbsolutePath().toString());
    deployment.script(SCRIPT);
    deployment.run(
        "publish",
        environment,
        deployment.python(
            SCRIPT, config.federation(), testbed.directAddress(), "publish", config.modelRing()));
    // The job ends with its cluster.
    RunningJob job = testbed.submit(config, cluster.slots(), stateBackend);
    deployment.watch(() -> requireRunning(job));
    for (int site = 1; site <= workload.sites(); site++) {
      List<String> command =
          deployment.python(
              SCRIPT, config.federation(), testbed.clientAddress(site - 1), "join", site);
      deployment.addSites(deployment.start("site-" + site, environment, command).all());
    }
  }

  /** The configuration that a workload needs, each of the form {@code key=value}. */
  static List<String> settings(Workload workload) {
    List<String> settings = new ArrayList<>(List.of("cohort.size=" + workload.sites()));
    if (workload.exact()) {
      settings.add("encoding.lossless=" + (workload.dense() ? "never" : "always"));
    } else {
      settings.add("encoding.preset=" + workload.compression());
      if (!List.of(SharedLowRank.NAME, SharedLowRank.GRID_NAME).contains(workload.compression())) {
        settings.add("downlink.preset=" + workload.compression());
      }
    }
    return settings;
  }

  private void requireRunning(RunningJob job) {
    if (System.nanoTime() - nextStatus > 0) {
      job.requireRunning();
      nextStatus = System.nanoTime() + STATUS_INTERVAL.toNanos();
    }
  }
}
