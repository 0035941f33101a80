// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.stage.freezing.Movement;
import anabranch.udf.stage.freezing.MovementSample;
import anabranch.udf.stage.freezing.MovementTrace;
import anabranch.udf.state.Places;
import java.util.stream.IntStream;

/** Follows a sample of each segment through its versions. */
final class MovementProbe {

  private final ModelManifest manifest;

  MovementProbe(ModelManifest manifest) {
    this.manifest = manifest;
  }

  /**
   * @param probe null to measure nothing
   * @param old values of the segment before the round
   * @param next values after it
   * @param trace set if anything is measured, forgotten if not
   * @return null if nothing was to be measured
   */
  Movement measure(
      RoundTerms.Probe probe,
      Segment segment,
      float[] old,
      float[] next,
      Places.Value<MovementTrace> trace) {
    if (probe == null) {
      // On RocksDB to clear is to write, whether anything is there or not.
      if (trace.get() != null) {
        trace.put(null);
      }
      return null;
    }
    int[] sample = MovementSample.of(manifest, segment, probe.seed());
    MovementTrace before = trace.get();
    if (before == null || !before.isOf(probe.seed(), sample.length)) {
      before = MovementTrace.begin(probe.seed(), values(old, sample));
    }
    MovementTrace after = before.after(values(next, sample), probe.window());
    trace.put(after);
    return after.movement();
  }

  private static float[] values(float[] of, int[] sample) {
    float[] values = new float[sample.length];
    IntStream.range(0, sample.length).forEach(i -> values[i] = of[sample[i]]);
    return values;
  }

  static double squaredChange(float[] values, float[] old) {
    double total = 0;
    for (int i = 0; i < values.length; i++) {
      double change = (double) values[i] - old[i];
      total += Double.isFinite(change) ? change * change : 0;
    }
    return total;
  }
}
