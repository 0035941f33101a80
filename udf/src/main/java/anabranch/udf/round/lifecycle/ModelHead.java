// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.Fields;
import anabranch.udf.message.Layout;
import anabranch.udf.message.Order;
import anabranch.udf.message.OrderBook;
import anabranch.udf.message.Untrained;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.version.CommitWatch;
import anabranch.udf.version.DownlinkPolicy;
import anabranch.udf.version.ModelLoad;
import anabranch.udf.version.Versions;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.Function;

/**
 * Owns the newest model version: its number, the versions of its blocks, and the orders and
 * announcements that publish them.
 */
public final class ModelHead implements StateSection {

  private final ModelManifest manifest;
  private final List<BlockVersion> blocks = new ArrayList<>();

  private String federation = "";
  private Digest manifestDigest = Digest.of(new byte[Digest.LENGTH]);
  private int incarnation;
  private long sequence;
  private long version;
  private long updates;
  private OrderBook orders;
  private CommitWatch commits = new CommitWatch(0, 0);
  private ModelLoad load;

  public ModelHead(ModelManifest manifest) {
    this.manifest = manifest;
    this.orders = new OrderBook(manifest.segments().size());
  }

  public String federation() {
    return federation;
  }

  public Digest manifestDigest() {
    return manifestDigest;
  }

  public int incarnation() {
    return incarnation;
  }

  /** The sequence number of the newest announcement. */
  public long sequence() {
    return sequence;
  }

  public long version() {
    return version;
  }

  /** The number of updates that have gone into the model. */
  public long updates() {
    return updates;
  }

  /** A read-only view, by block index. */
  public List<BlockVersion> blocks() {
    return Collections.unmodifiableList(blocks);
  }

  public OrderBook orders() {
    return orders;
  }

  public CommitWatch commits() {
    return commits;
  }

  /** The model that is being read from the topics; null once it is complete. */
  public ModelLoad load() {
    return load;
  }

  /** Whether the stored state is that of a model with as many segments. */
  public boolean fits(ModelManifest model) {
    return orders.segments() == model.segments().size();
  }

  public void belongTo(String name, Digest digest) {
    federation = name;
    manifestDigest = digest;
  }

  /**
   * Starts reading the newest announced version from the topics.
   *
   * @param heads the newest announcements, newest first
   */
  public void beginLoad(List<Announcement> heads) {
    load = new ModelLoad(manifest, heads);
    version = heads.get(0).modelVersion();
    beginIncarnation(heads.get(0));
  }

  /** Skips no block version numbers, for topics on which no job can have published any. */
  public void keepBlockNumbers(Announcement head) {
    replace(head.blocks());
  }

  public void finishLoad(ModelLoad.Choice choice, long loadedVersion, long now) {
    replace(load.finish(choice, List.copyOf(blocks), now, orders));
    load = null;
    version = loadedVersion;
  }

  /** Continues after everything that an earlier job announced or may have published since. */
  private void beginIncarnation(Announcement head) {
    incarnation = head.incarnation() + 1;
    sequence = head.sequence();
    commits = new CommitWatch(head.blocks().size(), sequence);
    // After the announcement of "model init" alone, no job can have published anything.
    boolean neverRun = head.sequence() == 0;
    replace(
        head.blocks().stream()
            .map(b -> neverRun ? b : b.withIssued(Versions.after(b, manifest.ring())))
            .toList());
  }

  /** Makes the stored weights the newest, under block versions above all that were announced. */
  public void rewind(Announcement head, long now) {
    List<BlockVersion> own = List.copyOf(blocks);
    beginIncarnation(head);
    blocks.sort(Comparator.comparingInt(BlockVersion::block));
    blocks.replaceAll(b -> Versions.bumped(b, own.get(b.block()).digest(), manifest.ring(), now));
    blocks.replaceAll(b -> new BlockVersion(b.block(), b.version(), b.issued(), b.digest(), now));
  }

  /** Older weights come back under a new number, because a number always names the same weights. */
  public void renumberAfter(List<Announcement> heads) {
    version = 1 + heads.stream().mapToLong(Announcement::modelVersion).reduce(version, Math::max);
  }

  /** Gives the weights that a rollback restores the next version numbers. */
  public void rollBack(long now) {
    blocks.replaceAll(block -> Versions.bumped(block, block.digest(), manifest.ring(), now));
    version++;
  }

  /** Counts a completed round with this many updates. */
  public void advance(int aggregated) {
    version++;
    updates += aggregated;
  }

  /**
   * Orders a block's step and its publication with the next announcement.
   *
   * @param next from {@link Versions#next}
   * @param noise gives null for a segment without noise
   */
  public void step(BlockVersion next, Mixing mixing, Function<Segment, Order.Perturbation> noise) {
    BlockVersion old = blocks.set(next.block(), next);
    orders.close(
        manifest.segmentsOf(next.block()), next, old.version(), mixing, noise, sequence + 1);
  }

  /**
   * Orders the publication of a partly trained block, whose segments have had their steps.
   *
   * @param untrained gives null for a segment that was trained in full
   */
  public void publishTrained(
      BlockVersion next, Function<Segment, Untrained> untrained, boolean lossless) {
    BlockVersion old = blocks.set(next.block(), next);
    for (Segment segment : manifest.segmentsOf(next.block())) {
      orders.publishTrained(
          segment, next, old.version(), untrained.apply(segment), sequence + 1, lossless);
    }
  }

  /** Orders a block's current version to be published in full with the next announcement. */
  public void publishInFull(int index, DownlinkPolicy downlink) {
    BlockVersion block = blocks.get(index);
    orders.republish(manifest.segmentsOf(index), block, sequence + 1);
    blocks.set(index, Versions.whole(block, downlink));
  }

  /** Takes the next sequence number, for an announcement that publishes these blocks. */
  public void announce(List<Integer> published) {
    sequence++;
    commits.announce(sequence, published);
  }

  private void replace(List<BlockVersion> versions) {
    blocks.clear();
    blocks.addAll(versions);
  }

  @Override
  public String name() {
    return "model";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeUTF(federation);
    Fields.writeDigest(manifestDigest, out);
    out.writeInt(incarnation);
    out.writeLong(sequence);
    out.writeLong(version);
    out.writeLong(updates);
    out.writeInt(blocks.size());
    for (BlockVersion block : blocks) {
      Layout.of(BlockVersion.class).write(block, out);
    }
    orders.write(out);
    out.writeBoolean(load != null);
    if (load != null) {
      load.write(out);
    }
    commits.write(out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    federation = in.readUTF();
    manifestDigest = Fields.readDigest(in);
    incarnation = in.readInt();
    sequence = in.readLong();
    version = in.readLong();
    updates = in.readLong();
    for (int left = in.readInt(); left > 0; left--) {
      blocks.add(Layout.of(BlockVersion.class).read(in));
    }
    orders = OrderBook.read(in);
    // The rest cannot be read with another model's manifest, and callers refuse such state.
    if (fits(manifest)) {
      load = in.readBoolean() ? ModelLoad.read(manifest, in) : null;
      commits = CommitWatch.read(in);
    }
  }
}
