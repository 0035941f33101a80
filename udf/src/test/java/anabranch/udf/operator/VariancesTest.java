// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class VariancesTest {

  private static final ModelManifest MANIFEST =
      Segmenter.manifest(
          "normalised",
          Map.of(),
          4,
          List.of(
              new BlockShape(
                  "body",
                  List.of(
                      new TensorShape("norm.running_mean", List.of(2), Role.BUFFER),
                      new TensorShape("norm.running_var", List.of(2), Role.BUFFER)))));

  @Test
  void meansMayBeNegativeAndVariancesMayNot() {
    assertThatCode(() -> check(-1, -2, 0, 3)).doesNotThrowAnyException();
    assertThatThrownBy(() -> check(1, 2, 3, -0.5f))
        .isInstanceOf(MalformedUpdateException.class)
        .hasMessage("segment 0: tensor 'norm.running_var' has a negative variance");
  }

  private static void check(float... values) throws MalformedUpdateException {
    SegmentUpdate update =
        new SegmentUpdate(
            0,
            Reference.WEIGHTS,
            values.length,
            new Dense(),
            Bytes.EMPTY,
            new F32(),
            Bytes.ofFloats(values));
    DecodedSegment decoded = new DecodedSegment();
    SegmentDecoder.decode(update, values.length, 16, decoded);
    new Variances(MANIFEST).check(MANIFEST.segments().get(0), decoded);
  }
}
