// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Packed values against the vectors that the Python client shares, and against their bounds. */
class PackedValuesTest {

  private static final HexFormat HEX = HexFormat.of();
  private final DecodedSegment decoded = new DecodedSegment();

  private static Stream<Named<JsonNode>> vectors(String kind) throws IOException {
    try (InputStream in = PackedValuesTest.class.getResourceAsStream("/packed-vectors.json")) {
      return StreamSupport.stream(new ObjectMapper().readTree(in).get(kind).spliterator(), false)
          .map(vector -> Named.of(vector.get("id").asText(), vector));
    }
  }

  static Stream<Named<JsonNode>> valid() throws IOException {
    return vectors("valid");
  }

  static Stream<Named<JsonNode>> invalid() throws IOException {
    return vectors("invalid");
  }

  static Stream<Named<JsonNode>> fitted() throws IOException {
    return vectors("fitted");
  }

  @ParameterizedTest
  @MethodSource("valid")
  void decodesToTheStoredBits(JsonNode vector) throws Exception {
    float[] values = new float[vector.get("count").asInt()];
    if (vector.has("previous")) {
      bytes(vector, "previous").floats().get(values);
    }

    apply(weights(values.length, bytes(vector, "packed")), values);

    assertThat(Bytes.ofFloats(values)).isEqualTo(bytes(vector, "values"));
  }

  @ParameterizedTest
  @MethodSource("invalid")
  void refusesForTheStoredReason(JsonNode vector) {
    SegmentUpdate update = weights(vector.get("count").asInt(), bytes(vector, "packed"));

    assertThatThrownBy(() -> decode(update))
        .isInstanceOfSatisfying(
            MalformedUpdateException.class,
            e -> assertThat(e.reason().name()).isEqualTo(vector.get("reason").asText()));
    assertThat(decoded.count()).isZero();
  }

  @ParameterizedTest
  @MethodSource("fitted")
  void fitsTheSameValuesAsThePythonClient(JsonNode vector) throws Exception {
    int rows = vector.get("rows").asInt();
    int columns = vector.get("columns").asInt();
    float[] matrix =
        matrix(rows, columns, vector.get("rank").asInt(), vector.get("exponent").asInt());

    Bytes sent = Bytes.ofFloats(decode(encode(matrix, rows, vector.get("error").asDouble())));

    assertThat(HEX.formatHex(MessageDigest.getInstance("SHA-256").digest(sent.array())))
        .isEqualTo(vector.get("sha256").asText());
  }

  @Test
  void theErrorStaysWithinTheBoundAtAnyShapeAndScale() throws Exception {
    SplittableRandom random = new SplittableRandom(1);
    for (int trial = 0; trial < 300; trial++) {
      int rows = 1 + random.nextInt(1 << random.nextInt(9));
      int columns = 1 + random.nextInt(1 << random.nextInt(10));
      float[] matrix = matrix(rows, columns, random.nextInt(4), random.nextInt(-165, 90));
      matrix[random.nextInt(matrix.length)] *= trial % 3 == 0 ? 1e5f : 0;
      double bound = random.nextDouble(BoundedError.MIN_ERROR, BoundedError.MAX_ERROR);

      float[] sent = decode(encode(matrix, rows, bound));

      double error = 0;
      double norm = 0;
      for (int i = 0; i < matrix.length; i++) {
        error += Math.pow((double) matrix[i] - sent[i], 2);
        norm += Math.pow(matrix[i], 2);
      }
      assertThat(error).as("trial %d", trial).isLessThanOrEqualTo(bound * bound * norm);
    }
  }

  @Test
  void losslessFormsKeepEveryBit() throws Exception {
    float[] before = matrix(256, 512, 1, -20);
    float[] after = before.clone();
    SplittableRandom random = new SplittableRandom(2);
    for (int i = 0; i < after.length; i++) {
      after[i] += 1e-5f * (float) random.nextGaussian();
    }
    System.arraycopy(new float[] {-0f, Float.MIN_VALUE, -Float.MAX_VALUE}, 0, after, 0, 3);

    SegmentUpdate planes = PackedValues.compress(weights(after.length, Bytes.ofFloats(after)));
    assertThat(Bytes.ofFloats(decode(planes))).isEqualTo(Bytes.ofFloats(after));
    after[3] = Float.NEGATIVE_INFINITY;
    SegmentUpdate delta =
        PackedValues.relativeTo(before, weights(after.length, Bytes.ofFloats(after)));
    apply(delta, before);

    assertThat(Bytes.ofFloats(before)).isEqualTo(Bytes.ofFloats(after));
    assertThat(planes.values().length() / (4.0 * after.length)).isLessThan(0.86);
    assertThat(delta.values().length() / (4.0 * after.length)).isLessThan(0.7);
  }

  @Test
  void aPackedDeltaNamesABlockThatOlderReadersSkip() {
    ModelDelta delta = new ModelDelta(2, 5, 4, encode(matrix(32, 32, 1, 0), 32, 0.5));

    byte[] record = Records.encode(delta);

    assertThat(record[10]).as("the zigzag code of -3").isEqualTo((byte) 5);
    assertThat(Records.decodeModelDelta(record)).isEqualTo(delta);
  }

  /** Noise plus terms of falling size. */
  private static float[] matrix(int rows, int columns, int rank, int exponent) {
    float[] matrix = new float[rows * columns];
    for (int i = 0; i < matrix.length; i++) {
      long sum = SplitMix64.longAt(0, i) >> 54;
      for (int k = 1; k <= rank; k++) {
        sum +=
            (SplitMix64.longAt(k, i / columns) >> 56) * (SplitMix64.longAt(-k, i % columns) >> 56)
                >> k / 4;
      }
      matrix[i] = (float) Math.scalb((double) sum, exponent);
    }
    return matrix;
  }

  private static SegmentUpdate encode(float[] matrix, int rows, double error) {
    return new BoundedError(error)
        .encode(0, matrix, List.of(new BoundedError.Shape(rows, matrix.length / rows)));
  }

  private float[] decode(SegmentUpdate update) throws MalformedUpdateException {
    SegmentDecoder.decode(update, update.count(), SegmentDecoder.EVERY_FINITE, decoded);
    return Arrays.copyOf(decoded.values(), decoded.count());
  }

  private void apply(SegmentUpdate delta, float[] values) throws MalformedUpdateException {
    SegmentDecoder.decodePublished(
        delta, new Segment(0, 0, Role.BUFFER, 0, values.length), decoded);
    decoded.applyTo(delta.reference(), values, 0);
  }

  private static Bytes bytes(JsonNode vector, String field) {
    return Bytes.of(HEX.parseHex(vector.get(field).asText()));
  }

  private static SegmentUpdate weights(int count, Bytes values) {
    return new SegmentUpdate(
        0, Reference.WEIGHTS, count, new Dense(), Bytes.EMPTY, new F32(), values);
  }
}
