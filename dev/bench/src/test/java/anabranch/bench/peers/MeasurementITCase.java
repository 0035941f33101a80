// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.LinkEmulator;
import anabranch.bench.testbed.SiteLinks;
import anabranch.client.link.Bandwidth;
import anabranch.kafka.broker.FreePort;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The workload, the clock and the checks, on a FedAvg that needs no server. */
@EnabledOnOs(OS.LINUX)
class MeasurementITCase {

  private static final PrintStream QUIET = new PrintStream(OutputStream.nullOutputStream());
  private static final RoundCase THREE_SITES = new RoundCase(3, 1_000);

  private static Path python;

  /** Averages the first {@code counted} sites, and sends nothing through its link. */
  private record Reference(int counted) implements PythonPeer {

    @Override
    public String name() {
      return "reference";
    }

    @Override
    public List<String> compressions() {
      return List.of();
    }

    @Override
    public Path python(Workload workload) {
      return python;
    }

    @Override
    public void start(Deployment deployment) throws IOException {
      deployment.links().open(FreePort.find());
      deployment.script("reference_fedavg.py");
      List<String> command = deployment.python("reference_fedavg.py", counted);
      deployment.addServer(deployment.start("reference", Map.of(), command).all());
    }
  }

  @BeforeAll
  static void installNumpy() throws InterruptedException {
    try {
      python = PythonEnvironment.forPackage(Path.of("../../python"), QUIET).program("python");
    } catch (IOException e) {
      Assumptions.abort("skipped without Python: " + e.getMessage());
    }
  }

  @Test
  void reportsTheFirstRoundAndTheWarmOnes() throws Exception {
    PeerFigures figures = play(new Reference(3), SiteLinks.LOOPBACK);

    assertThat(figures.verified()).isTrue();
    assertThat(figures.first()).singleElement().matches(first -> first.seconds() > 0);
    assertThat(figures.seconds()).hasSize(4).allMatch(seconds -> seconds > 0);
    assertThat(figures.serverPeakRssBytes()).isPositive();
  }

  @Test
  void systemThatLeavesOutASiteIsRefused() {
    assertThatThrownBy(() -> play(new Reference(2), SiteLinks.LOOPBACK))
        .hasMessageContaining("after round 1, site 1 received a model with the mean");
  }

  @Test
  void systemThatBypassesItsLinkIsRefused() {
    LinkEmulator.Conditions slow =
        new LinkEmulator.Conditions(
            Bandwidth.parse("1mbit"), Duration.ZERO, LinkEmulator.Cuts.NONE);

    assertThatThrownBy(() -> play(new Reference(3), slow))
        .hasMessageContaining("bypassed its link: it carried 0 bytes down and 0 up");
  }

  @Test
  void trainingEndsWithTheFirstVersionThatReachesTheTarget() throws Exception {
    Reference system = new Reference(4);
    Workload workload = Workload.fashionMnist(Workload.DENSE);
    try (Deployment deployment =
        new Deployment(workload, system.python(workload), SiteLinks.LOOPBACK)) {
      AccuracyRun.Result result = new AccuracyRun(system, deployment, QUIET).play(0.65, 10);

      assertThat(result.reached()).isTrue();
      assertThat(result.accuracies()).hasSize(result.rounds());
      assertThat(result.accuracies().subList(0, result.rounds() - 1)).allMatch(each -> each < 0.65);
      assertThat(result.trainingCpuSeconds()).isPositive();
    }
  }

  private static PeerFigures play(PythonPeer system, LinkEmulator.Conditions link)
      throws Exception {
    return new SyntheticRounds(system, link).play(THREE_SITES, Duration.ZERO, 4);
  }
}
