// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.testbed.SiteLinks;
import java.io.IOException;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Trains on Fashion-MNIST until a version that the sites receive reaches the target accuracy. */
final class AccuracyRun {

  /**
   * One row. Counts and CPU times end with the last of the rounds.
   *
   * @param seconds from when all sites are downloading the initial model until all have the last
   * @param startUpSeconds from the launch until then, which is not part of {@code seconds}
   * @param accuracies on the test images after each round
   * @param roundSeconds of each round
   * @param trainingCpuSeconds the part of the sites' CPU time that the training loop took
   * @param bytesDown through the link of the site that received the least; 0 on loopback
   */
  record Result(
      String system,
      String compression,
      boolean reached,
      boolean verified,
      int rounds,
      double seconds,
      double startUpSeconds,
      List<Double> accuracies,
      List<Double> roundSeconds,
      double serverCpuSeconds,
      double clientsCpuSeconds,
      double trainingCpuSeconds,
      long bytesDown,
      long bytesUp) {}

  private record Sample(double time, double serverCpu, double sitesCpu, long down, long up) {}

  private final PythonPeer system;
  private final Deployment deployment;
  private final PrintStream out;
  private final boolean verifies;
  private final RoundMarks marks;
  private final List<Sample> versions = new ArrayList<>();
  private final List<Double> accuracies = new ArrayList<>();

  AccuracyRun(PythonPeer system, Deployment deployment, PrintStream out) {
    this.system = system;
    this.deployment = deployment;
    this.out = out;
    verifies = deployment.workload().dense() && system.isFedAvg();
    marks = new RoundMarks(deployment.folder().path(), deployment.workload().sites(), verifies);
  }

  Result play(double target, int maxRounds) throws Exception {
    deployment.copyImages();
    deployment.start("evaluation", Map.of(), deployment.python("workload.py"));
    double launched = now();
    system.start(deployment);
    Sample begun = awaitDownload();
    train(target, maxRounds);
    int rounds = accuracies.size();
    if (system.isFedAvg()) {
      deployment.links().requireCarried(rounds * deployment.workload().leastBytes());
    }
    Sample last = versions.get(rounds);
    return new Result(
        system.name(),
        deployment.workload().compression(),
        accuracies.get(rounds - 1) >= target,
        verifies,
        rounds,
        marks.time(rounds) - begun.time(),
        begun.time() - launched,
        accuracies,
        IntStream.rangeClosed(1, rounds).mapToObj(marks::seconds).toList(),
        last.serverCpu() - begun.serverCpu(),
        last.sitesCpu() - begun.sitesCpu(),
        IntStream.rangeClosed(1, rounds).mapToDouble(marks::trainingSeconds).sum(),
        last.down(),
        last.up());
  }

  /** Starting the clock here counts the initial download, but not the start of the processes. */
  private Sample awaitDownload() throws IOException, InterruptedException {
    double since = now();
    DownloadStart download = new DownloadStart();
    Sample begun = null;
    while (marks.newest() < 0) {
      if (download.beginsAt(now(), deployment.links().leastBytesDown())) {
        begun = sample();
      }
      pause(since);
    }
    return begun == null ? sample() : begun;
  }

  private void train(double target, int maxRounds) throws IOException, InterruptedException {
    NumberLines evaluated = new NumberLines(deployment.folder().path().resolve("accuracy"));
    double since = now();
    while (accuracies.size() < maxRounds && accuracies.stream().allMatch(each -> each < target)) {
      int round = accuracies.size() + 1;
      if (versions.size() <= marks.newest()) {
        versions.add(sample());
      } else if (round < versions.size() && round <= evaluated.read()) {
        accuracies.add(evaluated.get(round - 1, 0));
        out.printf(
            "round %d  %5.2f s  accuracy %.4f%n",
            round, marks.seconds(round), accuracies.get(round - 1));
        since = now();
      } else {
        pause(since);
      }
    }
  }

  private void pause(double since) throws IOException, InterruptedException {
    deployment.requireAlive();
    if (now() - since > RoundMarks.PATIENCE.toSeconds()) {
      throw new IllegalStateException(
          "%s made no progress within %s".formatted(system.name(), RoundMarks.PATIENCE));
    }
    Thread.sleep(RoundMarks.POLL_MILLIS);
  }

  private Sample sample() {
    double time = now();
    SiteLinks links = deployment.links();
    long down = links.leastBytesDown();
    long up = links.leastBytesUp();
    return new Sample(
        time, deployment.server().cpuSeconds(), deployment.sites().cpuSeconds(), down, up);
  }

  private static double now() {
    return System.currentTimeMillis() / 1e3;
  }
}
