// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;
import java.time.Duration;

/** A system that averages a model over clients, which train nothing. */
interface Peer {

  /** What it is called, with its version. */
  String name();

  /** The clients' language: {@code Java} or {@code Python}. */
  String client();

  /**
   * Starts all its processes, plays rounds and ends the processes.
   *
   * @param warmUp time for rounds that are not timed; there is at least one
   * @param rounds that are timed
   */
  PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception;
}
