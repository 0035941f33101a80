// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.util.List;
import java.util.stream.Stream;

/**
 * What a system took for its rounds.
 *
 * @param seconds of each round, from its beginning to that of the next one
 * @param serverCpuSeconds that all processes of the server used in all these rounds
 * @param clientsCpuSeconds the same of all clients
 * @param serverPeakRssBytes the most memory that each process of the server had, added up
 */
record PeerFigures(
    List<Double> seconds,
    double serverCpuSeconds,
    double clientsCpuSeconds,
    long serverPeakRssBytes) {

  double serverCpuSecondsPerRound() {
    return serverCpuSeconds / seconds.size();
  }

  double clientsCpuSecondsPerRound() {
    return clientsCpuSeconds / seconds.size();
  }

  /** Both turns as one. */
  PeerFigures and(PeerFigures later) {
    return new PeerFigures(
        Stream.concat(seconds.stream(), later.seconds.stream()).toList(),
        serverCpuSeconds + later.serverCpuSeconds,
        clientsCpuSeconds + later.clientsCpuSeconds,
        Math.max(serverPeakRssBytes, later.serverPeakRssBytes));
  }
}
