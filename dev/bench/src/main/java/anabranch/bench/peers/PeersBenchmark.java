// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;
import anabranch.bench.testbed.ClusterSettings;
import anabranch.bench.testbed.Median;
import anabranch.bench.testbed.SiteLinks;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;

/**
 * Has several systems play the same rounds in turn, so that all of them meet the machine in the
 * same mood. It tells its progress, a table for each federation, and all figures as one JSON
 * object. Linux only: it looks at processes in /proc.
 */
public final class PeersBenchmark {

  private static final String HEADINGS = "%-26s %8s %8s %8s %13s %14s %14s %12s %19s%n";
  private static final String ROW = "%-26s %8.3f %8.3f %8.3f %13.3f %14d %14.3f %12.3f %19.2f%n";

  private final List<Peer> peers = new ArrayList<>();
  private final PrintStream out;
  private final String link;
  private final List<Map<String, Object>> figures = new ArrayList<>();

  /**
   * Installs the other systems where they are not there yet.
   *
   * @param names of the systems that take part
   * @param cluster that this project's job runs on, at the parallelism of its slots
   * @param stateBackend of this project's job, {@code hashmap} or {@code rocksdb}
   * @param configuration of this project's federation, each of the form {@code key=value}
   * @throws IOException that says what to do, if Python is missing or a system cannot be installed
   */
  public PeersBenchmark(
      Collection<PeerName> names,
      ClusterSettings cluster,
      String stateBackend,
      List<String> configuration,
      PrintStream out)
      throws IOException, InterruptedException {
    this(
        names,
        new PeerSetup(
            cluster,
            stateBackend,
            configuration,
            SiteLinks.LOOPBACK,
            PeerSetup.defaultProject(),
            "python3"),
        out);
  }

  /** The same, with a link between each site and its server. */
  public PeersBenchmark(Collection<PeerName> names, PeerSetup setup, PrintStream out)
      throws IOException, InterruptedException {
    this.out = out;
    this.link = LinkLabel.of(setup.link());
    for (PeerName name : new TreeSet<>(names)) {
      if (name == PeerName.ANABRANCH) {
        peers.add(new AnabranchPeer(setup, out));
      } else {
        PythonPeer system = setup.withPythonSites(name, out);
        system.python(Workload.synthetic(new RoundCase(1, 1)));
        peers.add(new SyntheticRounds(system, setup.link()));
      }
    }
  }

  /**
   * Has each system play some rounds, then each of them again, and so on.
   *
   * @param turns of each system, which starts anew in each
   * @param warmUp time in each turn for rounds that are not timed; there is at least one
   * @param rounds that are timed in a turn
   */
  public void run(RoundCase wanted, int turns, Duration warmUp, int rounds) throws Exception {
    double load = ManagementFactory.getOperatingSystemMXBean().getSystemLoadAverage();
    Map<Peer, PeerFigures> found = new LinkedHashMap<>();
    for (int turn = 1; turn <= turns; turn++) {
      for (Peer peer : peers) {
        out.printf(
            "%s, run %d: %d clients, %,d parameters%n",
            label(peer), turn, wanted.clients(), wanted.parameters());
        PeerFigures played = peer.play(wanted, warmUp, rounds);
        out.printf("%d rounds: median %.2f s%n", rounds, Median.of(played.seconds()));
        found.merge(peer, played, PeerFigures::and);
      }
    }
    out.printf(
        "%n%d clients, %,d parameters, %d rounds each; %s; load before: %.1f%n",
        wanted.clients(), wanted.parameters(), turns * rounds, link, load);
    out.printf(
        HEADINGS,
        "",
        "s/round",
        "least",
        "greatest",
        "server CPU s",
        "server RSS MB",
        "clients CPU s",
        "first round",
        "its server CPU s");
    found.forEach((peer, one) -> tell(wanted, peer, one));
    found.forEach(
        (peer, one) -> {
          if (!one.verified()) {
            out.printf("%s: the model was not verified%n", label(peer));
          }
        });
    out.println();
  }

  private static String label(Peer peer) {
    return peer instanceof AnabranchPeer ? peer.name() + ", Java clients" : peer.name();
  }

  private void tell(RoundCase wanted, Peer peer, PeerFigures found) {
    double first = Median.of(found.first().stream().map(PeerFigures.FirstRound::seconds).toList());
    double firstCpu =
        Median.of(found.first().stream().map(PeerFigures.FirstRound::serverCpuSeconds).toList());
    double median = Median.of(found.seconds());
    double least = Collections.min(found.seconds());
    double greatest = Collections.max(found.seconds());
    out.printf(
        ROW,
        label(peer),
        median,
        least,
        greatest,
        found.serverCpuSecondsPerRound(),
        found.serverPeakRssBytes() / 1_000_000,
        found.clientsCpuSecondsPerRound(),
        first,
        firstCpu);
    Map<String, Object> line = new LinkedHashMap<>();
    line.put("system", peer.name());
    line.put("client", peer.client());
    line.put("clients", wanted.clients());
    line.put("parameters", wanted.parameters());
    line.put("rounds", found.seconds().size());
    line.put("medianSeconds", median);
    line.put("minSeconds", least);
    line.put("maxSeconds", greatest);
    line.put("serverCpuSecondsPerRound", found.serverCpuSecondsPerRound());
    line.put("clientsCpuSecondsPerRound", found.clientsCpuSecondsPerRound());
    line.put("serverPeakRssBytes", found.serverPeakRssBytes());
    line.put("firstRoundSeconds", first);
    line.put("firstRoundServerCpuSeconds", firstCpu);
    line.put("verified", found.verified());
    figures.add(line);
  }

  /** All figures in one line. */
  public String json() {
    try {
      return new ObjectMapper().writeValueAsString(Map.of("cases", figures, "link", link));
    } catch (JsonProcessingException e) {
      throw new IllegalStateException("numbers can be written", e);
    }
  }
}
