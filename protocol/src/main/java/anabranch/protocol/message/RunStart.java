// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

/**
 * Identifies a run, that is, a federation from version 0 until its topics are deleted. A new
 * federation can have the same name, model and initial weights, but its manifest record has another
 * timestamp. That record is written once, together with version 0, and never by a job.
 *
 * @param at the timestamp of the manifest record, in milliseconds since 1970
 * @param restored whether the record was written again after the model topic was deleted. Its
 *     timestamp then says nothing about the start of the run
 */
public record RunStart(long at, boolean restored) {

  /** The header of a manifest record that replaces a deleted one. */
  public static final String RESTORED = "anabranch.restored";

  /** Matches every run. */
  public static final RunStart UNKNOWN = new RunStart(0, true);

  /**
   * Reads the start from the manifest record that an announcement names.
   *
   * @param hasHeader whether the record has the header {@link #RESTORED}
   */
  public static RunStart of(long timestamp, boolean hasHeader, Announcement announcement) {
    // Older releases restore a manifest without the header. Only such a record is newer than a
    // version.
    boolean newer =
        announcement.blocks().stream().anyMatch(block -> block.publishedAt() < timestamp);
    return new RunStart(timestamp, hasHeader || newer);
  }

  /** Whether this can be the run whose manifest record had this timestamp earlier. */
  public boolean matches(long earlierAt) {
    return restored || at == earlierAt;
  }
}
