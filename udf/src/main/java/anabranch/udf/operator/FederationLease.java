// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunStart;
import anabranch.udf.message.ConsumedRecord;
import java.io.Serializable;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** The right to run a federation, which one job has at a time, and what stands on its topics. */
public interface FederationLease extends Serializable {

  /**
   * Takes the federation for a job. The same job may take it again while it has it, as after a
   * failure.
   *
   * @param job id of the Flink job
   * @throws FederationTakenException if another job has it and keeps it
   */
  Held take(String job) throws FederationTakenException;

  /**
   * The newest announcements, newest first, as they stand now; none if their topic was made anew.
   */
  List<Announcement> heads();

  /** A lease that one subtask has. Closing it lets other jobs take the federation at once. */
  interface Held extends AutoCloseable {

    /** The newest announcements, newest first, as they stand since it was taken. */
    List<Announcement> heads();

    /** Identifies the run that {@link #heads} belong to. */
    default RunStart runStart() {
      return RunStart.UNKNOWN;
    }

    /**
     * Reads the roster topic to where it ends now.
     *
     * @param from offset of the first record to read; a topic that ends before it was made anew and
     *     is read from its beginning
     */
    void readRoster(long from, Consumer<ConsumedRecord> reader);

    /**
     * Returns if the lease still holds, or if it is not known because no broker answers.
     *
     * @throws FederationTakenException if another job has taken the federation meanwhile
     */
    void require() throws FederationTakenException;

    /**
     * Whether the brokers were found to have lost records that the job published, since the last
     * call. It does not block.
     *
     * @param announced sequence number of the newest announcement
     * @param proven that of the newest one that was readable
     * @throws IllegalStateException if publishing again would not help; it names the remedy
     */
    default boolean hasLostRecords(long announced, long proven) {
      return false;
    }

    /** Who waits for the federation to be handed over, for people; empty if nobody does. */
    Optional<String> successor();

    @Override
    void close();
  }
}
