// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.Outcome;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The wire records of release 42278f1d, whose peers fail on any other schema fingerprint. */
class ReleasedRecordsTest {
  private static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d");

  interface Decoder<T> {
    T decode(byte[] bytes) throws MalformedUpdateException;
  }

  record Sample<T>(T value, Function<T, byte[]> encoder, Decoder<T> decoder) {
    byte[] encoded() {
      return encoder.apply(value);
    }

    @Override
    public String toString() {
      return value.getClass().getSimpleName();
    }
  }

  static List<Sample<?>> samples() {
    return List.of(
        new Sample<>(SampleRecords.ANNOUNCEMENT, Records::encode, Records::decodeAnnouncement),
        new Sample<>(SampleRecords.CHECK_IN, Records::encode, Records::decodeClientCheckIn),
        new Sample<>(
            new ClientReceipt(-5, 41, Outcome.LATE), Records::encode, Records::decodeClientReceipt),
        new Sample<>(SampleRecords.UPDATE, Records::encode, Records::decodeClientUpdate),
        new Sample<>(SampleRecords.CONTROL, Records::encode, Records::decodeControlRecord),
        new Sample<>(
            new Envelope(
                SampleRecords.bytes(new int[64]), SampleRecords.bytes(), SampleRecords.bytes()),
            Records::encode,
            Records::decodeEnvelope),
        new Sample<>(SampleRecords.MODEL_DELTA, Records::encode, Records::decodeModelDelta),
        new Sample<>(SampleRecords.MANIFEST, Records::encode, Records::decodeModelManifest),
        new Sample<>(SampleRecords.MODEL_SEGMENT, Records::encode, Records::decodeModelSegment));
  }

  @ParameterizedTest
  @MethodSource("samples")
  void recordDecodesAndEncodesToTheSameBytes(Sample<?> sample) throws Exception {
    byte[] released = Files.readAllBytes(FIXTURES.resolve(sample + ".bin"));

    assertThat(sample.decoder().decode(released)).isEqualTo(sample.value());
    assertThat(sample.encoded()).isEqualTo(released);
  }

  @Test
  void skipReportKeepsItsBytes() throws Exception {
    Path folder = FIXTURES.resolveSibling("e8369d43");
    byte[] released = Files.readAllBytes(folder.resolve("ClientSkip.bin"));
    ClientSkip skip = new ClientSkip("anna", -1, -5, "too little memory");

    assertThat(Records.decodeIfClientSkip(released)).contains(skip);
    assertThat(Records.encode(skip)).isEqualTo(released);
  }
}
