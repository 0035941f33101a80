// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.client.state.StoredState.StoredVector;
import anabranch.client.state.StoredState.StoredVectors;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.model.ModelManifest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntFunction;

/**
 * The vectors that a client's methods keep, for one update: as folded updates have left them, and
 * as this one leaves them, which counts once it is folded. From {@link ClientState#methodState}.
 */
public final class MethodState {

  private final VectorStore vectorStore;
  private final StoredVectors held;
  private final Announcement announcement;
  private final ModelManifest manifest;

  /** Those that were asked for and are not written yet, by block. */
  private final Map<Integer, Map<KeptVector, float[]>> open = new LinkedHashMap<>();

  private final List<StoredVector> written = new ArrayList<>();

  MethodState(
      VectorStore vectorStore,
      StoredVectors held,
      Announcement announcement,
      ModelManifest manifest) {
    this.vectorStore = vectorStore;
    this.held = held;
    this.announcement = announcement;
    this.manifest = manifest;
  }

  /**
   * A block's vector, to be read and changed in place until the block is encoded. What it is then
   * holds once the update is folded.
   *
   * @param initial makes it where nothing is kept, or something of another model; it is given the
   *     block's number of elements, and may make a vector of another length
   */
  public float[] vector(KeptVector kept, int block, IntFunction<float[]> initial) {
    return open.computeIfAbsent(block, none -> new LinkedHashMap<>())
        .computeIfAbsent(
            kept,
            none ->
                held.of(kept, block)
                    .filter(this::isOfThisModel)
                    .map(vector -> vector.readFrom(vectorStore))
                    .orElseGet(() -> initial.apply(manifest.blocks().get(block).size())));
  }

  /** A version below the one that was trained then means that the model was begun anew. */
  private boolean isOfThisModel(StoredVector vector) {
    return held.model().equals(announcement.manifest().toHex())
        && vector.version() <= version(vector.block());
  }

  /** Of the plan that is answered. */
  public MethodTerms terms() {
    return MethodTerms.of(MethodTerms.forClient(announcement.plan().training()));
  }

  /** Completed rounds behind the model that is trained. */
  public long modelVersion() {
    return announcement.modelVersion();
  }

  /**
   * So many numbers that are kept of the whole model, 0 at first; they lie with its last block,
   * which is encoded last.
   */
  public float[] numbers(KeptVector kept, int count) {
    return vector(kept, lastBlock(), size -> new float[count]);
  }

  /** Index of the last block of the deployed model. */
  public int lastBlock() {
    return Collections.max(manifest.deployedBlocks());
  }

  private long version(int block) {
    return announcement.blocks().get(block).version();
  }

  /** Keeps a block's vectors beside those that hold until the update is folded. */
  public void encoded(int block) {
    Optional.ofNullable(open.remove(block))
        .ifPresent(vectors -> vectors.forEach((kept, vector) -> write(kept, block, vector)));
  }

  private void write(KeptVector kept, int block, float[] vector) {
    String one = "%s-%d-a.f32".formatted(kept.name(), block);
    String other = "%s-%d-b.f32".formatted(kept.name(), block);
    boolean oneHolds =
        held.of(kept.name(), block).filter(old -> old.file().equals(one)).isPresent();
    String file = oneHolds ? other : one;
    long crc32c = vectorStore.writeVector(file, vector);
    written.add(
        new StoredVector(
            kept.name(), block, version(block), file, vector.length, crc32c, kept.whenLost()));
  }

  /** What holds once the update is folded. */
  StoredVectors written() {
    List.copyOf(open.keySet()).forEach(this::encoded);
    return new StoredVectors(announcement.manifest().toHex(), written);
  }
}
