// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.util.List;
import java.util.stream.Stream;

/**
 * What a system took for its rounds.
 *
 * @param first the first round of each run
 * @param seconds of each warm round, from its beginning to that of the next one
 * @param serverCpuSeconds that all processes of the server used in the warm rounds
 * @param clientsCpuSeconds the same of all clients
 * @param serverPeakRssBytes the most memory that each process of the server had, added up
 * @param verified whether every version was checked to be the mean of all sites
 */
record PeerFigures(
    List<FirstRound> first,
    List<Double> seconds,
    double serverCpuSeconds,
    double clientsCpuSeconds,
    long serverPeakRssBytes,
    boolean verified) {

  /** The round in which processes load and compile their code. */
  record FirstRound(double seconds, double serverCpuSeconds) {}

  double serverCpuSecondsPerRound() {
    return serverCpuSeconds / seconds.size();
  }

  double clientsCpuSecondsPerRound() {
    return clientsCpuSeconds / seconds.size();
  }

  /** Both turns as one. */
  PeerFigures and(PeerFigures later) {
    return new PeerFigures(
        Stream.concat(first.stream(), later.first.stream()).toList(),
        Stream.concat(seconds.stream(), later.seconds.stream()).toList(),
        serverCpuSeconds + later.serverCpuSeconds,
        clientsCpuSeconds + later.clientsCpuSeconds,
        Math.max(serverPeakRssBytes, later.serverPeakRssBytes),
        verified && later.verified);
  }
}
