// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.Preset;
import anabranch.job.config.ValueType.Toggle;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.message.Lossless;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** How clients encode. */
final class EncodingKeys {

  static final KeyTable TABLE = new KeyTable();

  static final ConfigKey<EncodingSettings> ENCODING_PRESET =
      TABLE.key(
          "encoding.preset",
          new Preset(),
          "dense-f32",
          "[Compression preset](presets.md) for updates. A submitted run or a simulation may also say [`auto`](presets.md#auto). Cannot be combined with the"
              + " individual encoding keys.");
  static final ConfigKey<Optional<Boolean>> ENCODING_ERROR_FEEDBACK =
      TABLE.key(
          "encoding.error-feedback",
          new OrWord<>("auto", new Toggle()),
          "auto",
          "Add each update's compression error to the next. `auto` follows the preset, and"
              + " is off without one.");
  static final ConfigKey<Boolean> ENCODING_LOOKAHEAD =
      TABLE.key(
          "encoding.lookahead",
          new Toggle(),
          "false",
          "Sites [train ahead](presets.md#lookahead) by most of their residual, which keeps small shares stable.");
  static final ConfigKey<Lossless> ENCODING_LOSSLESS =
      TABLE.key(
          "encoding.lossless",
          new Choice<>(Lossless.class),
          "auto",
          "[Lossless compression](presets.md#lossless-compression) of float32 updates and versions. `auto` uses it on slow links.");
  static final ConfigKey<Reference> ENCODING_REFERENCE =
      TABLE.key(
          "encoding.reference",
          new Choice<>(Reference.class),
          "delta",
          "Whether sites send deltas or trained weights.");
  static final ConfigKey<Transformation.Transform> ENCODING_TRANSFORM =
      TABLE.key(
          "encoding.transform",
          new Choice<>(Transformation.Transform.class),
          "none",
          "Transform before encoding: a randomized Hadamard `rotation`, or `low-rank`"
              + " factors.");
  static final ConfigKey<Long> ENCODING_RANK =
      TABLE.key(
          "encoding.rank",
          new WholeNumber(1, 100_000),
          "8",
          "columns",
          "Rank of the `low-rank` transform.");
  static final ConfigKey<Sparsification.Index> ENCODING_INDEX =
      TABLE.key(
          "encoding.index",
          new Choice<>(Sparsification.Index.class),
          "dense",
          "How positions are encoded. `seeded` sends a random subset; the other sparse"
              + " codes send `encoding.selection`. `smallest` picks the shortest code.");
  static final ConfigKey<Sparsification.Selection> ENCODING_SELECTION =
      TABLE.key(
          "encoding.selection",
          new Choice<>(Sparsification.Selection.class),
          "largest",
          "Which elements a sparse update contains, unless the index is `seeded`.");
  static final ConfigKey<Double> ENCODING_FRACTION =
      TABLE.key(
          "encoding.fraction",
          Decimal.aboveTo(0, 1),
          "1.0",
          "Fraction of the elements in a sparse update.");
  static final ConfigKey<Long> ENCODING_GROUP =
      TABLE.key(
          "encoding.group",
          new WholeNumber(1, 131_072),
          "1",
          "elements",
          "Select adjacent elements in groups of this size, by the sum of their magnitudes.");
  static final ConfigKey<Sparsification.Allocation> ENCODING_ALLOCATION =
      TABLE.key(
          "encoding.allocation",
          new Choice<>(Sparsification.Allocation.class),
          "uniform",
          "`square-root` gives each block a budget proportional to the square root of its"
              + " size; `uniform` gives all the same fraction.");
  static final ConfigKey<Boolean> ENCODING_UNBIASED =
      TABLE.key(
          "encoding.unbiased",
          new Toggle(),
          "false",
          "Divide the values of a `seeded` subset by `encoding.fraction`.");
  static final ConfigKey<Boolean> ENCODING_RESTRICTED =
      TABLE.key(
          "encoding.restricted",
          new Toggle(),
          "false",
          "Train only what can be sent: the `seeded` elements, or the `low-rank` row space.");
  static final ConfigKey<Quantization.Value> ENCODING_VALUE =
      TABLE.key(
          "encoding.value",
          new Choice<>(Quantization.Value.class),
          "f32",
          "Value format: floating point, or `affine` quantization.");
  static final ConfigKey<Long> ENCODING_BITS =
      TABLE.key(
          "encoding.bits", new WholeNumber(0, 16), "8", "bits", "Bits per value with `affine`.");
  static final ConfigKey<Quantization.Fit> ENCODING_FIT =
      TABLE.key(
          "encoding.fit",
          new Choice<>(Quantization.Fit.class),
          "min-max",
          "Quantization levels: from minimum to maximum, at ± the mean magnitude (0 or 1"
              + " bit), or symmetric around 0 (2 bits or more).");
  static final ConfigKey<Quantization.Rounding> ENCODING_ROUNDING =
      TABLE.key(
          "encoding.rounding",
          new Choice<>(Quantization.Rounding.class),
          "nearest",
          "Rounding of `affine` values; `stochastic` is unbiased.");

  /**
   * An axis that a preset settles.
   *
   * @param settled what it is in settings
   */
  record Axis(ConfigKey<?> key, Function<EncodingSettings, Object> settled) {}

  static final List<Axis> SETTLED =
      List.of(
          new Axis(ENCODING_REFERENCE, EncodingSettings::reference),
          new Axis(ENCODING_TRANSFORM, of -> of.transformation().transform()),
          new Axis(ENCODING_RANK, of -> of.transformation().rank()),
          new Axis(ENCODING_INDEX, of -> of.sparsification().index()),
          new Axis(ENCODING_SELECTION, of -> of.sparsification().selection()),
          new Axis(ENCODING_FRACTION, of -> of.sparsification().fraction()),
          new Axis(ENCODING_GROUP, of -> of.sparsification().group()),
          new Axis(ENCODING_ALLOCATION, of -> of.sparsification().allocation()),
          new Axis(ENCODING_UNBIASED, of -> of.sparsification().unbiased()),
          new Axis(ENCODING_RESTRICTED, EncodingSettings::restricted),
          new Axis(ENCODING_VALUE, of -> of.quantization().value()),
          new Axis(ENCODING_BITS, of -> of.quantization().bits()),
          new Axis(ENCODING_FIT, of -> of.quantization().fit()),
          new Axis(ENCODING_ROUNDING, of -> of.quantization().rounding()));

  static final List<ConfigKey<?>> AXES = SETTLED.stream().<ConfigKey<?>>map(Axis::key).toList();

  private EncodingKeys() {}
}
