// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.CaseFigures;
import anabranch.bench.round.FederationRounds;
import anabranch.bench.round.RoundCase;
import anabranch.bench.round.RoundSettings;
import anabranch.bench.testbed.MeasuredProcess;
import anabranch.bench.testbed.ProcessorTime;
import anabranch.bench.testbed.SiteLinks;
import anabranch.bench.testbed.Testbed;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** A broker, a JobManager and a TaskManager, with minimal Java clients in this process. */
record AnabranchPeer(PeerSetup setup, PrintStream out) implements Peer {

  private static final Set<MeasuredProcess> SERVER =
      EnumSet.of(MeasuredProcess.BROKER, MeasuredProcess.TASK_MANAGER, MeasuredProcess.JOB_MANAGER);

  @Override
  public String client() {
    return "Java";
  }

  @Override
  public String name() {
    return "Anabranch";
  }

  @Override
  public PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception {
    RoundSettings settings =
        new RoundSettings(
            warmUp, rounds, setup.cluster().slots(), setup.stateBackend(), setup.configuration());
    try (SiteLinks links = new SiteLinks(setup.link());
        Testbed testbed = Testbed.start(setup.cluster(), links, wanted.clients())) {
      List<PeerFigures.FirstRound> first = new ArrayList<>();
      CaseFigures found =
          new FederationRounds(testbed, out)
              .play(
                  wanted,
                  settings,
                  (seconds, cpu) -> first.add(new PeerFigures.FirstRound(seconds, cpu.of(SERVER))));
      if (setup.configuration().isEmpty()) {
        links.requireCarried((rounds + 1) * Workload.synthetic(wanted).leastBytes());
      }
      return new PeerFigures(
          first,
          found.seconds(),
          found.cpu().stream().mapToDouble(cpu -> cpu.of(SERVER)).sum(),
          found.cpu().stream().mapToDouble(AnabranchPeer::ofClients).sum(),
          SERVER.stream().mapToLong(found.peakRssBytes()::get).sum(),
          false);
    }
  }

  private static double ofClients(ProcessorTime cpu) {
    return cpu.of(MeasuredProcess.CLIENTS);
  }
}
