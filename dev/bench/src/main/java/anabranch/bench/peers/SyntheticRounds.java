// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.LinkEmulator;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** Times the rounds of any system with Python sites in the same way. */
record SyntheticRounds(PythonPeer system, LinkEmulator.Conditions link) implements Peer {

  /** Linux counts CPU time in hundredths of a second, and some rounds are shorter than that. */
  private static final double LEAST_CPU_WINDOW_SECONDS = 2;

  /** The CPU seconds used until all sites had a version. */
  private record Sample(int version, double server, double sites) {

    static Sample at(int version, RoundMarks marks, Deployment deployment)
        throws IOException, InterruptedException {
      marks.await(version, deployment::requireAlive);
      double server = deployment.server().cpuSeconds();
      return new Sample(marks.newest(), server, deployment.sites().cpuSeconds());
    }
  }

  @Override
  public String name() {
    return system.name();
  }

  @Override
  public String client() {
    return "Python";
  }

  @Override
  public PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception {
    Workload workload = Workload.synthetic(wanted);
    try (Deployment deployment = new Deployment(workload, system.python(workload), link)) {
      system.start(deployment);
      RoundMarks marks =
          new RoundMarks(deployment.folder().path(), workload.sites(), system.isFedAvg());
      Sample initial = Sample.at(0, marks, deployment);
      Sample first = Sample.at(initial.version() + 1, marks, deployment);
      Sample warm = first;
      if (marks.time(warm.version()) < marks.time(0) + warmUp.toMillis() / 1e3) {
        warm = after(warm.version(), marks.time(0) + warmUp.toMillis() / 1e3, marks, deployment);
      }
      int begin = warm.version();
      Sample last =
          after(begin + rounds, marks.time(begin) + LEAST_CPU_WINDOW_SECONDS, marks, deployment);
      if (system.isFedAvg()) {
        deployment.links().requireCarried(last.version() * workload.leastBytes());
      }
      double share = (double) rounds / (last.version() - begin);
      double firstCpu = (first.server() - initial.server()) / (first.version() - initial.version());
      return new PeerFigures(
          List.of(new PeerFigures.FirstRound(marks.seconds(1), firstCpu)),
          IntStream.rangeClosed(begin + 1, begin + rounds).mapToObj(marks::seconds).toList(),
          (last.server() - warm.server()) * share,
          (last.sites() - warm.sites()) * share,
          deployment.server().peakRssBytes(),
          system.isFedAvg());
    }
  }

  /** Samples the first version from {@code version} on that the sites receive after a time. */
  private static Sample after(int version, double time, RoundMarks marks, Deployment deployment)
      throws IOException, InterruptedException {
    int newest = marks.await(version, deployment::requireAlive);
    while (marks.time(newest) < time) {
      newest = marks.await(newest + 1, deployment::requireAlive);
    }
    return Sample.at(newest, marks, deployment);
  }
}
