// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.model.ModelManifest;
import java.io.Serializable;

/**
 * How an update is to be encoded. It travels in the plan; each segment update still says what it
 * is, so a client may choose a smaller index code. The components are independent axes: a published
 * method is a combination of them under a preset's name.
 *
 * @param preset name of the preset, such as {@code dense-f32}
 * @param reference what values are relative to, for parameters (buffers are always {@link
 *     Reference#WEIGHTS})
 * @param transformation what the values are coefficients of
 * @param restricted whether clients train only in directions that the encoding can express: the
 *     elements that a seeded index draws, or the row space of a low-rank transform
 * @param sparsification which elements are sent
 * @param quantization what becomes of a value
 * @param errorFeedback whether the client adds what an encoding left out to its next update of the
 *     block (Seide et al., INTERSPEECH 2014; Karimireddy et al., arXiv 1901.09847)
 */
public record EncodingSettings(
    String preset,
    Reference reference,
    Transformation transformation,
    boolean restricted,
    Sparsification sparsification,
    Quantization quantization,
    boolean errorFeedback)
    implements Serializable {

  /** Every element as float32: 32 bits a parameter. */
  public static final EncodingSettings DENSE_F32 = dense("dense-f32");

  /** Elements themselves, the largest or drawn by a seed, rounded to the nearest code. */
  public EncodingSettings(
      String preset, Reference reference, Index index, Value value, int bits, double fraction) {
    this(
        preset,
        reference,
        Transformation.NONE,
        false,
        new Sparsification(index, fraction),
        new Quantization(value, bits),
        false);
  }

  /** Dense changes in float32 under a name of their own, to go on from with another axis. */
  public static EncodingSettings dense(String preset) {
    return new EncodingSettings(preset, Reference.DELTA, Index.DENSE, Value.F32, Float.SIZE, 1);
  }

  public EncodingSettings with(Reference other) {
    return new EncodingSettings(
        preset, other, transformation, restricted, sparsification, quantization, errorFeedback);
  }

  public EncodingSettings with(Transformation other) {
    return new EncodingSettings(
        preset, reference, other, restricted, sparsification, quantization, errorFeedback);
  }

  public EncodingSettings with(Sparsification other) {
    return new EncodingSettings(
        preset, reference, transformation, restricted, other, quantization, errorFeedback);
  }

  public EncodingSettings with(Quantization other) {
    return new EncodingSettings(
        preset, reference, transformation, restricted, sparsification, other, errorFeedback);
  }

  public EncodingSettings withRestriction(boolean chosen) {
    return new EncodingSettings(
        preset, reference, transformation, chosen, sparsification, quantization, errorFeedback);
  }

  public EncodingSettings withErrorFeedback(boolean chosen) {
    return new EncodingSettings(
        preset, reference, transformation, restricted, sparsification, quantization, chosen);
  }

  /**
   * The encoding that a plan announces. Clients allocate its fraction among all blocks, so it is
   * scaled to give the blocks that are not frozen the shares that they would have alone.
   */
  public EncodingSettings withoutFrozenBlocks(ModelManifest manifest) {
    return with(sparsification.withoutFrozenBlocks(manifest));
  }

  /** The same encoding of one block of a model: with the fraction that is the block's. */
  public EncodingSettings ofBlock(ModelManifest manifest, int block) {
    return with(sparsification.ofBlock(manifest, block));
  }

  /**
   * The most payload bytes (index and values) that a segment of n coefficients takes; an update
   * beyond it is refused, which bounds what the job has to hold.
   */
  public long maxBytes(int n) {
    int count = sparsification.maxCount(n);
    return sparsification.maxIndexBytes(count, n) + valueBytes(count);
  }

  /** Bytes of so many values. */
  long valueBytes(int count) {
    return quantization.code().size(count);
  }
}
