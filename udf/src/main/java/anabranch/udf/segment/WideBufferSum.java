// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.udf.message.Order;
import java.util.Optional;

/** Adds up a masked buffer segment in the wide encoding. */
final class WideBufferSum {

  private final MaskedBuffers encoding;

  WideBufferSum(ModelManifest manifest, int segment, MaskedBuffers.Terms terms) {
    this.encoding = new MaskedBuffers(manifest, manifest.segments().get(segment), terms);
  }

  /**
   * Adds the payload of a site or, with a weight of 0, of an unmasking server.
   *
   * @param before null for the first payload
   * @return the words of the sum, followed by the number of payloads that had a wrong length
   */
  long[][] add(long[][] before, Order.Fold fold, Bytes payload) {
    long[][] sum = before == null ? new long[1][encoding.words() + 1] : before;
    int sign = fold.weight() < 0 ? -1 : 1;
    if (!encoding.fits(payload)) {
      sum[0][encoding.words()] += sign;
    } else if (fold.weight() == 0) {
      encoding.addAnswer(sum[0], payload, (long) fold.scale());
    } else {
      encoding.addUpdate(sum[0], payload, sign);
    }
    return sum;
  }

  /** Returns the sites' weighted mean, or empty if a payload or a mask was wrong. */
  Optional<ServerStep.Mean> mean(long[][] sum, float[] current, long weight) {
    return sum[0][encoding.words()] == 0
        ? encoding.mean(sum[0], current, weight).map(Changed::new)
        : Optional.empty();
  }

  /** NaN marks the elements that keep their bits. */
  private record Changed(double[] values) implements ServerStep.Mean {
    @Override
    public void of(int from, int count, double[] mean) {
      System.arraycopy(values, from, mean, 0, count);
    }

    @Override
    public boolean isPartial() {
      return true;
    }
  }
}
