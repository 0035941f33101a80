// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import anabranch.protocol.model.Digest;
import anabranch.protocol.model.Segment;
import anabranch.udf.stage.freezing.MovementTrace;
import anabranch.udf.stage.freezing.StageHistory;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The keyed state of release 7e029bc that outlives a round. The maps are by Flink key. */
final class LegacyValues {
  private static final int RECORD_ID_BYTES = 13;

  final Map<Integer, float[]> model = new TreeMap<>();
  final Map<Integer, float[]> residuals = new TreeMap<>();
  final Map<Integer, MovementTrace> traces = new TreeMap<>();
  final Map<Integer, StageHistory> history = new TreeMap<>();

  /**
   * Reads one value if it belongs to a state that is kept. Each begins with a format byte.
   *
   * @return false if nothing was read
   */
  boolean read(String state, int key, DataInputStream in) throws IOException {
    switch (state) {
      case "model" -> model.put(key, readVector(in));
      case "residual" -> residuals.put(key, readVector(in));
      case "trace" -> traces.put(key, readTrace(in));
      case "course" -> history.put(key, readHistory(in));
      default -> {
        return false;
      }
    }
    return true;
  }

  /** Skips a value of another state in a heap checkpoint, which stores no lengths. */
  static void skip(String state, DataInputStream in) throws IOException {
    switch (state) {
      case "progress" -> in.skipNBytes(1 + 8 + 4 + 4 + 8 + 8);
      case "digests" -> in.skipNBytes(in.readInt() * (4L + 1 + 1 + Digest.LENGTH));
      case "sum" -> {
        in.readByte();
        for (int arrays = in.readBoolean() ? 2 : 1; arrays > 0; arrays--) {
          in.skipNBytes(8L * in.readInt());
        }
      }
      case "held" -> {
        for (int payloads = in.readInt(); payloads > 0; payloads--) {
          // The map's key and null flag, then the payload's format and id.
          in.skipNBytes(1 + RECORD_ID_BYTES + 1 + 1 + RECORD_ID_BYTES);
          skipSegmentUpdate(in);
        }
      }
      default -> throw new IOException("it holds unfinished work in state '%s'".formatted(state));
    }
  }

  private static void skipSegmentUpdate(DataInputStream in) throws IOException {
    in.skipNBytes(4 + 1 + 4);
    skipTagged(in, 0, 0, 0, 4, 16); // index code
    in.skipNBytes(in.readInt());
    skipTagged(in, 0, 0, 0, 12); // value code
    in.skipNBytes(in.readInt());
    skipTagged(in, 0, 8, 12); // transform
    in.skipNBytes(4);
  }

  private static void skipTagged(DataInputStream in, int... bytesByTag) throws IOException {
    in.skipNBytes(bytesByTag[in.readUnsignedByte()]);
  }

  private static float[] readVector(DataInputStream in) throws IOException {
    in.readByte();
    return readFloats(in, ByteOrder.LITTLE_ENDIAN);
  }

  private static float[] readFloats(DataInputStream in, ByteOrder order) throws IOException {
    int length = in.readInt();
    if (length < 0 || length > Segment.MAX_LENGTH) {
      throw new IOException("a segment claims to have %d values".formatted(length));
    }
    float[] values = new float[length];
    ByteBuffer.wrap(in.readNBytes(length * Float.BYTES)).order(order).asFloatBuffer().get(values);
    return values;
  }

  private static MovementTrace readTrace(DataInputStream in) throws IOException {
    in.readByte();
    long seed = in.readLong();
    List<float[]> versions = new ArrayList<>();
    for (int count = in.readInt(); count > 0; count--) {
      versions.add(readFloats(in, ByteOrder.BIG_ENDIAN));
    }
    return new MovementTrace(seed, versions, readDoubles(in, versions.size() - 1));
  }

  private static StageHistory readHistory(DataInputStream in) throws IOException {
    in.readByte();
    return new StageHistory(in.readInt(), in.readLong(), readDoubles(in, in.readInt()));
  }

  private static List<Double> readDoubles(DataInputStream in, int count) throws IOException {
    List<Double> values = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      values.add(in.readDouble());
    }
    return values;
  }
}
