// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.SegmentMemory;
import java.time.Duration;

/**
 * How often the job's state is saved when nobody asks for it, and how soon again when somebody
 * does. A record that is {@linkplain anabranch.udf.message.OutputRecord#awaited awaited} asks for
 * its checkpoint, so no round waits for the interval.
 *
 * <p>Two things do: notes on refused records, which people read, and a restart, which reads again
 * what came since the last checkpoint. Both bear ten seconds. A large model takes longer, so that
 * in mid-round a tenth of the time at most goes into sums that the next update changes.
 */
public final class CheckpointSchedule {

  private static final long SHORTEST_MILLIS = 10_000;
  private static final long LONGEST_MILLIS = 60_000;
  private static final long WRITES_AN_INTERVAL = 10;

  private static final long SHORTEST_PAUSE_MILLIS = 20;
  private static final long PAUSES_A_WRITE = 4;

  /** What a snapshot is assumed to write: 100 MB a second. */
  private static final long BYTES_PER_MILLI = 100_000;

  /**
   * Flink's own interval under {@code auto}, which is all that an idle job has. It renews the
   * transactional ids and committed offsets, which Kafka forgets after a week by default. No
   * transaction times out meanwhile, because one begins only with its first record.
   */
  static final Duration IDLE = Duration.ofHours(6);

  private CheckpointSchedule() {}

  /**
   * The interval while the state changes, for a model whose every segment holds a version and a
   * sum.
   */
  public static Duration auto(ModelManifest manifest) {
    return Duration.ofMillis(
        Math.min(
            LONGEST_MILLIS,
            Math.max(SHORTEST_MILLIS, WRITES_AN_INTERVAL * writeMillis(manifest.size()))));
  }

  /**
   * The least time from the end of a checkpoint to the next. Rounds are longer; but a client that
   * can end one alone must not keep the job busy with saving its state.
   */
  public static Duration pause(ModelManifest manifest) {
    return pause(manifest.size());
  }

  /** The same for a job whose checkpoints may write no more than the round's blocks. */
  @Internal
  public static Duration pause(ModelManifest manifest, FederationPolicy policy) {
    SegmentMemory memory = SegmentMemory.of(policy, manifest);
    return memory.spills()
        ? pause(
            memory.largestStage().stream()
                .mapToLong(block -> manifest.blocks().get(block).size())
                .sum())
        : pause(manifest);
  }

  private static Duration pause(long parameters) {
    return Duration.ofMillis(
        Math.max(SHORTEST_PAUSE_MILLIS, writeMillis(parameters) / PAUSES_A_WRITE));
  }

  private static long writeMillis(long parameters) {
    return parameters * (Float.BYTES + Long.BYTES) / BYTES_PER_MILLI;
  }
}
