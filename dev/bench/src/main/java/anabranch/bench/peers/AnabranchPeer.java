// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.CaseFigures;
import anabranch.bench.round.FederationRounds;
import anabranch.bench.round.RoundCase;
import anabranch.bench.round.RoundSettings;
import anabranch.bench.testbed.ClusterSettings;
import anabranch.bench.testbed.MeasuredProcess;
import anabranch.bench.testbed.ProcessorTime;
import anabranch.bench.testbed.Testbed;
import java.io.PrintStream;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** This project: a broker, a JobManager and a TaskManager, and one process for all clients. */
final class AnabranchPeer implements Peer {

  private static final Set<MeasuredProcess> SERVER =
      EnumSet.of(MeasuredProcess.BROKER, MeasuredProcess.TASK_MANAGER, MeasuredProcess.JOB_MANAGER);

  private final ClusterSettings cluster;
  private final String stateBackend;
  private final List<String> configuration;
  private final PrintStream out;

  /**
   * @param configuration of the federation beside the defaults, each of the form {@code key=value}
   * @param out where each round is told
   */
  AnabranchPeer(
      ClusterSettings cluster, String stateBackend, List<String> configuration, PrintStream out) {
    this.cluster = cluster;
    this.stateBackend = stateBackend;
    this.configuration = List.copyOf(configuration);
    this.out = out;
  }

  @Override
  public String name() {
    return "Anabranch";
  }

  @Override
  public PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception {
    RoundSettings settings =
        new RoundSettings(warmUp, rounds, cluster.slots(), stateBackend, configuration);
    try (Testbed testbed = Testbed.start(cluster)) {
      CaseFigures found = new FederationRounds(testbed, out).play(wanted, settings);
      return new PeerFigures(
          found.seconds(),
          found.cpu().stream().mapToDouble(cpu -> cpu.of(SERVER)).sum(),
          found.cpu().stream().mapToDouble(AnabranchPeer::ofClients).sum(),
          SERVER.stream().mapToLong(found.peakRssBytes()::get).sum());
    }
  }

  private static double ofClients(ProcessorTime cpu) {
    return cpu.of(MeasuredProcess.CLIENTS);
  }
}
