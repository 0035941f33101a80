// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.version;

import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.CommitProof;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.TreeMap;

/**
 * Finds out which versions were announced and cannot be read. Every transaction of the job that
 * holds an announcement, or something published for one, has a {@link CommitProof} in it, which
 * comes back over the control topic. They come in their order: one that is missing when a later one
 * is there belongs to a transaction that was lost. When none comes at all, another announcement has
 * to bring the next.
 */
public final class CommitWatch {

  /** How long a proof may take after the checkpoint that committed it; doubled at each silence. */
  public static final long PATIENCE_MILLIS = 5_000;

  private static final int MOST_DOUBLINGS = 6;

  /** By block, the announcement for which its newest version was published; 0 for none of ours. */
  private final long[] published;

  /** Announcements up to this sequence number are dealt with. */
  private long proven;

  /**
   * By announcement that is not proven yet, the transactions that are, counted up to the first gap.
   */
  private final TreeMap<Long, Integer> transactions = new TreeMap<>();

  private long republished;

  /** When the silence has lasted too long, 0 while nothing is overdue. Not kept in a snapshot. */
  private long dueAt;

  private int silences;

  /**
   * @param sequence of the newest announcement that another job or incarnation has made
   */
  public CommitWatch(int blocks, long sequence) {
    published = new long[blocks];
    proven = sequence;
  }

  /** An announcement goes out for which these blocks are published. */
  public void announce(long sequence, Collection<Integer> blocks) {
    blocks.forEach(block -> published[block] = sequence);
  }

  /**
   * Takes in a proof; those of an earlier incarnation change nothing.
   *
   * @param blocks as they are now
   * @return the blocks that have to be published again
   */
  public List<Integer> take(CommitProof proof, List<BlockVersion> blocks) {
    long sequence = proof.sequence();
    if (sequence <= proven) {
      return List.of();
    }
    int before = transactions.getOrDefault(sequence, 0);
    if (!proof.last()) {
      if (proof.transaction() == before + 1) {
        transactions.put(sequence, proof.transaction());
      }
      return List.of();
    }
    boolean torn = before < proof.transaction() - 1;
    long firstLost = proven + 1;
    long lastLost = torn ? sequence : sequence - 1;
    proven = sequence;
    transactions.headMap(sequence, true).clear();
    dueAt = 0;
    silences = 0;
    if (lastLost < firstLost) {
      return List.of();
    }
    List<Integer> missing =
        blocks.stream()
            // One that travels as changes needs every change since it was whole.
            .filter(block -> !block.isWhole() || isWithin(firstLost, lastLost, block))
            .map(BlockVersion::block)
            .toList();
    republished += missing.size();
    return missing;
  }

  private boolean isWithin(long first, long last, BlockVersion block) {
    long sequence = published[block.block()];
    return sequence >= first && sequence <= last;
  }

  /** Whether an announcement and all before it are known to be readable, or published again. */
  public boolean isProven(long sequence) {
    return sequence <= proven;
  }

  /** The newest announcement that {@linkplain #isProven is proven}. */
  public long proven() {
    return proven;
  }

  /** A checkpoint is complete: what was announced before it should be readable now. */
  public void expect(long sequence, long now) {
    if (sequence > proven && dueAt == 0) {
      dueAt = now + (PATIENCE_MILLIS << Math.min(silences, MOST_DOUBLINGS));
    }
  }

  /** Whether another announcement is due, so that its proof shows what became of those before. */
  public boolean isSilent(long now) {
    boolean silent = dueAt != 0 && dueAt <= now;
    if (silent) {
      dueAt = 0;
      silences++;
    }
    return silent;
  }

  /**
   * When {@link #isSilent} is to be asked next.
   *
   * @param sequence of the newest announcement
   */
  public long wakeAt(long sequence, long now) {
    if (sequence <= proven) {
      return Long.MAX_VALUE;
    }
    // Checkpoints complete without a word to timers: until one does, look again later.
    return dueAt == 0 ? now + PATIENCE_MILLIS : dueAt;
  }

  /** Versions of blocks that were published again because a transaction was lost. */
  public long republished() {
    return republished;
  }

  public void write(DataOutput out) throws IOException {
    out.writeInt(published.length);
    for (long sequence : published) {
      out.writeLong(sequence);
    }
    out.writeLong(proven);
    out.writeInt(transactions.size());
    for (var entry : transactions.entrySet()) {
      out.writeLong(entry.getKey());
      out.writeInt(entry.getValue());
    }
    out.writeLong(republished);
  }

  public static CommitWatch read(DataInput in) throws IOException {
    CommitWatch read = new CommitWatch(in.readInt(), 0);
    for (int block = 0; block < read.published.length; block++) {
      read.published[block] = in.readLong();
    }
    read.proven = in.readLong();
    int begun = in.readInt();
    for (int i = 0; i < begun; i++) {
      read.transactions.put(in.readLong(), in.readInt());
    }
    read.republished = in.readLong();
    return read;
  }
}
