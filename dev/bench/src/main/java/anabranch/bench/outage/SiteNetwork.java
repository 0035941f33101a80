// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * A network namespace for each site, with a line to this process's own. To be used in a {@link
 * PrivateMachine}, with which all of it vanishes.
 *
 * <p>A line that is cut loses every packet and says nothing, as a VPN that drops: whoever waits for
 * an answer has to find out by himself.
 */
final class SiteNetwork {

  /** Address of the server for all sites. */
  static final String SERVER = "10.77.0.1";

  /** What a site has sent and received, in bytes on its line, all repetitions included. */
  record Line(long sent, long received) {}

  private static final Path COUNTERS = Path.of("/proc/self/net/dev");
  private static final int SENT = 8;

  /** A process in each namespace, which keeps it alive while no site runs there. */
  private final List<Process> keepers = new ArrayList<>();

  /**
   * @param sites numbered from 1
   */
  SiteNetwork(int sites) throws IOException, InterruptedException {
    Shell.run(
        """
        ip link set lo up
        ip link add sites type bridge
        ip addr add %s/24 dev sites
        ip link set sites up
        """
            .formatted(SERVER));
    for (int site = 1; site <= sites; site++) {
      Process keeper =
          new ProcessBuilder("unshare", "--net", "sh", "-c", "echo; exec sleep infinity")
              .redirectError(ProcessBuilder.Redirect.INHERIT)
              .start();
      keepers.add(keeper);
      // It speaks when its namespace is there.
      if (keeper.getInputStream().read() < 0) {
        throw new IOException("no namespace for site " + site);
      }
      Shell.run(
          """
          ip link add site%1$d type veth peer name eth0 netns %2$d
          ip link set site%1$d master sites up
          nsenter --target %2$d --net ip link set lo up
          nsenter --target %2$d --net ip addr add 10.77.0.%3$d/24 dev eth0
          nsenter --target %2$d --net ip link set eth0 up
          """
              .formatted(site, keeper.pid(), 10 + site));
    }
  }

  /** A command that runs where a site is. */
  List<String> at(int site, List<String> command) {
    List<String> there = new ArrayList<>();
    there.addAll(
        List.of("nsenter", "--target", Long.toString(keepers.get(site - 1).pid()), "--net"));
    there.addAll(command);
    return there;
  }

  void cut(int site) throws IOException, InterruptedException {
    Shell.run("ip link set site%d down".formatted(site));
  }

  void mend(int site) throws IOException, InterruptedException {
    Shell.run("ip link set site%d up".formatted(site));
  }

  Line line(int site) throws IOException {
    String name = "site%d:".formatted(site);
    String[] counters =
        Files.readAllLines(COUNTERS).stream()
            .map(String::strip)
            .filter(line -> line.startsWith(name))
            .findFirst()
            .orElseThrow()
            .substring(name.length())
            .strip()
            .split(" +");
    // What this end of the line has received, the site has sent.
    return new Line(Long.parseLong(counters[0]), Long.parseLong(counters[SENT]));
  }
}
