// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.encoding.EncodingPreset;
import anabranch.job.encoding.EncodingPresets;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization;
import anabranch.protocol.codec.Quantization.Fit;
import anabranch.protocol.codec.Quantization.Rounding;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Holds the digests of updates in {@code update-vectors.json}, which clients in other languages
 * have to reach too. With {@code -Ddocs.write=true} it writes them anew.
 */
class UpdateVectorsTest {

  private static final Path FILE = Path.of("../../protocol/src/test/resources/update-vectors.json");
  private static final int ROUNDS = 3;

  /** Buffers, vectors, and a matrix that is cut into two segments. */
  private static final ModelManifest MODEL =
      Segmenter.manifest(
          "custom",
          Map.of(),
          4,
          List.of(
              new BlockShape(
                  "first",
                  List.of(
                      parameter("conv.weight", 16, 3, 5, 5),
                      parameter("conv.bias", 16),
                      new TensorShape("norm.running_mean", List.of(16), Role.BUFFER))),
              new BlockShape(
                  "second", List.of(parameter("fc.weight", 300, 512), parameter("fc.bias", 300))),
              new BlockShape(
                  "third",
                  List.of(parameter("head.weight", 10, 300), parameter("head.bias", 10)))));

  private static TensorShape parameter(String name, Integer... shape) {
    return new TensorShape(name, List.of(shape), Role.PARAMETER);
  }

  /** Every preset that both clients have, and what presets leave out of the axes. */
  private static final List<EncodingSettings> ENCODINGS =
      Stream.concat(
              EncodingPresets.all().stream()
                  .map(EncodingPreset::example)
                  .map(EncodingPresets::parse)
                  .filter(encoding -> SharedLowRank.of(encoding).isEmpty()),
              Stream.of(
                  EncodingPresets.parse("top-k(0.1, f32)"),
                  EncodingPresets.parse("top-k(0.01, int8)"),
                  EncodingPresets.parse("probabilistic(3, plain)"),
                  EncodingPresets.parse("qsgd(11)").withErrorFeedback(true),
                  own("bitmap").with(new Sparsification(Index.BITMAP, 0.5)).with(Quantization.BF16),
                  own("varints")
                      .with(new Sparsification(Index.GAP_VARINT, 0.002))
                      .with(Quantization.affine(6, Fit.SYMMETRIC, Rounding.NEAREST)),
                  own("rotated")
                      .with(Transformation.ROTATION)
                      .with(new Sparsification(Index.RICE, 0.1))
                      .with(Quantization.affine(5, Fit.MIN_MAX, Rounding.STOCHASTIC)),
                  own("low rank").with(Transformation.lowRank(20)).with(Quantization.F16)))
          .toList();

  private static EncodingSettings own(String name) {
    return EncodingSettings.dense(name).withErrorFeedback(true);
  }

  @Test
  void everyEncodingGivesTheBytesThatAreStored() throws IOException {
    String expected =
        UpdateVectors.write(
            MODEL,
            ENCODINGS,
            ENCODINGS.stream().map(each -> EncodedRounds.of(MODEL, each, ROUNDS)).toList());
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(FILE, expected);
    }
    assertThat(Files.readString(FILE))
        .as(
            "run mvn test -pl dev/job-test -am -Dtest=UpdateVectorsTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(expected);
  }
}
