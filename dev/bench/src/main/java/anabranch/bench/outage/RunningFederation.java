// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.protocol.message.Ledger;
import java.util.Map;
import java.util.Optional;

/** A federation with all its processes, as whoever disturbs it sees it. */
interface RunningFederation extends AutoCloseable {

  /** Looks what has happened since the last call, and tells it to the run's log of events. */
  void look() throws Exception;

  /** Rounds that were completed until the last look. */
  int completedRounds();

  /** Seconds since the open round began, as of the last look. */
  double openSeconds();

  /** Whether no further round will come: all are done, or it has given up. */
  boolean hasEnded() throws Exception;

  /** Why it has given up; empty if it has not. */
  Optional<String> failure();

  /** Kills one of its processes. */
  void kill(Fault fault) throws Exception;

  /** Starts in its place another, as a supervisor would. */
  void restart(Fault fault) throws Exception;

  /** The most memory that those that run now had resident, in bytes, by name. */
  Map<String, Long> peakRssBytes();

  /** SHA-256 of the newest model; to be asked at the end. */
  Optional<String> modelSha256() throws Exception;

  /** Where all records that sites sent have ended; to be asked at the end. */
  Optional<Ledger> ledger();

  @Override
  void close();
}
