// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/** The wide buffer encodings at their limits, and the vectors shared with the Python client. */
class WideBuffersTest {

  private static final ModelKey KEY = ModelKey.generate(Ciphers.LWE);
  private static final long PLAN_ID = 77;

  private static ModelManifest manifest(Role role, int... sizes) {
    List<TensorShape> tensors =
        IntStream.range(0, sizes.length)
            .mapToObj(i -> new TensorShape("t" + i, List.of(sizes[i]), role))
            .toList();
    return Segmenter.manifest("test", Map.of(), 2, List.of(new BlockShape("model", tensors)));
  }

  static Stream<JsonNode> vectors() throws IOException {
    try (InputStream in = WideBuffersTest.class.getResourceAsStream("/wide-buffer-vectors.json")) {
      return StreamSupport.stream(new ObjectMapper().readTree(in).spliterator(), false);
    }
  }

  /** The listed bit patterns, repeated to fill the segment. */
  private static float[] floats(JsonNode patterns, Segment segment) {
    float[] values = new float[segment.length()];
    for (int i = 0; i < values.length; i++) {
      String bits = patterns.get(i % patterns.size()).asText();
      values[i] = Float.intBitsToFloat(Integer.parseUnsignedInt(bits, 16));
    }
    return values;
  }

  @ParameterizedTest
  @MethodSource("vectors")
  void encodingMatchesTheSharedVector(JsonNode vector) {
    ModelManifest manifest =
        manifest(Role.BUFFER, new ObjectMapper().convertValue(vector.get("tensors"), int[].class));
    Segment segment = manifest.segments().get(0);
    float[] trained = floats(vector.get("trained"), segment);
    float[] received = floats(vector.get("received"), segment);
    long weight = vector.get("weight").asLong();
    String text = vector.get("range").asText();
    Integer range = text.equals("auto") ? null : Integer.valueOf(text);
    Bytes payload;
    if (vector.get("protection").asText().equals("masked")) {
      BigInteger weights =
          vector
              .get("maxSamples")
              .bigIntegerValue()
              .multiply(vector.get("cohort").bigIntegerValue());
      MaskedBuffers.Terms terms =
          new MaskedBuffers.Terms(weights.subtract(BigInteger.ONE).bitLength(), range);
      payload =
          new MaskedBuffers(manifest, segment, terms)
              .encode(trained, received, weight, List.of(new byte[32]), PLAN_ID);
      assertThat(MaskedBuffers.isPossibleLength(segment, payload.length())).isTrue();
    } else {
      EncryptedBuffers wide =
          EncryptedBuffers.of(KEY.manifest(manifest, 3, range), segment).orElseThrow();
      payload = Hidden.pack(wide.encode(trained, received, weight), Short.SIZE);
    }

    assertThat(Digest.ofContent(payload.array(), 0, payload.length()).toHex())
        .isEqualTo(vector.get("sha256").asText());
  }

  @Test
  void everyWordHasItsOwnMaskAndAMaskThatStaysOnIsDetected() {
    ModelManifest manifest = manifest(Role.BUFFER, 20);
    MaskedBuffers wide =
        new MaskedBuffers(manifest, manifest.segments().get(0), new MaskedBuffers.Terms(8, null));
    float[] zeros = new float[20];
    long[] sum = new long[wide.words()];

    wide.addUpdate(sum, wide.encode(zeros, zeros, 1, List.of(new byte[32]), PLAN_ID), 1);

    assertThat(sum).hasSize(200).doesNotHaveDuplicates();
    assertThat(wide.mean(sum, zeros, 1)).isEmpty();
  }

  @Test
  void maskedSumHoldsTheLargestChangesOfTheLargestCohort() {
    ModelManifest manifest = manifest(Role.BUFFER, 2);
    MaskedBuffers wide =
        new MaskedBuffers(manifest, manifest.segments().get(0), new MaskedBuffers.Terms(50, null));
    float[] received = {-Float.MAX_VALUE, Float.MAX_VALUE};
    Bytes update =
        wide.encode(
            new float[] {Float.MAX_VALUE, Float.MIN_VALUE}, received, 1L << 40, List.of(), 1);
    long[] sum = new long[wide.words()];
    for (int site = 0; site < 1024; site++) {
      wide.addUpdate(sum, update, 1);
    }

    assertThat(wide.mean(sum, received, 1L << 50).orElseThrow())
        .containsExactly(Float.MAX_VALUE, Float.MIN_VALUE);
  }

  @Test
  void encryptedSumHoldsTheLargestValuesOfTheLargestCohort() {
    ModelManifest manifest = KEY.manifest(manifest(Role.BUFFER, 3), 3);
    Segment segment = manifest.segments().get(0);
    EncryptedBuffers wide = EncryptedBuffers.of(manifest, segment).orElseThrow();
    float[] trained = {0x1p48f, -0x1p48f, 1e-3f};
    Bytes stored = KEY.store(manifest, segment, new float[3]);
    long[] numbers = wide.encode(trained, new float[3], 1L << EncryptedBuffers.WEIGHT_BITS);
    Arrays.setAll(numbers, i -> numbers[i] * EncryptedBuffers.MAX_UPDATES);
    float[] loaded = new float[3];

    KEY.load(manifest, segment, wide.add(stored, null, KEY.encrypt(numbers)), loaded);

    assertThat(loaded).isEqualTo(trained);
    Arrays.setAll(numbers, i -> -numbers[i]);
    assertThatThrownBy(
            () -> KEY.load(manifest, segment, wide.add(stored, null, KEY.encrypt(numbers)), loaded))
        .hasMessageContaining("valid updates");
  }

  @ParameterizedTest
  @EnumSource
  void encryptedBufferSegmentsFitARecord(Ciphers cipher) {
    ModelManifest manifest = ModelKey.generate(cipher).manifest(manifest(Role.BUFFER, 300_000), 3);

    assertThat(manifest.segments())
        .allMatch(
            segment -> Ciphers.storedBytes(manifest, segment.index()) < Records.MAX_BYTES - 1000);
  }

  /** Earlier releases compare the public key with their own before they read a model. */
  @Test
  void onlyAModelWithWideBuffersHasAnotherPublicKey() {
    Encryption singleWord = KEY.singleWordManifest(manifest(Role.BUFFER, 3), 3).encryption();

    assertThat(singleWord.publicKey()).matches("[0-9a-f]{64}");
    assertThat(KEY.manifest(manifest(Role.PARAMETER, 3), 3).encryption()).isEqualTo(singleWord);
    assertThat(KEY.manifest(manifest(Role.BUFFER, 3), 3).encryption().publicKey())
        .isEqualTo("buffers48:" + singleWord.publicKey());
  }
}
