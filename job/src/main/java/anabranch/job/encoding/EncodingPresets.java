// SPDX-License-Identifier: Apache-2.0
package anabranch.job.encoding;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization;
import anabranch.protocol.codec.Quantization.Fit;
import anabranch.protocol.codec.Quantization.Rounding;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.codec.Sparsification.Allocation;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.Sparsification.Selection;
import anabranch.protocol.codec.Transformation;
import anabranch.protocol.lowrank.SharedLowRank;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The table of presets: what is read, refused, documented and measured is what stands here. */
public final class EncodingPresets {

  /** The preset that sends scaled 16-bit integers. */
  public static final String DENSE_I16 = "dense-i16";

  private static final Pattern WRITTEN = Pattern.compile("([a-z0-9-]+)(?:\\(([^()]*)\\))?");

  private static final String KONECNY = "Konečný et al., arXiv 1610.05492";

  /** Longer groups gain less from the index than they lose in choice. */
  private static final int GROUP = 4;

  private static final PresetParameter<Double> SHARE = new PresetParameter.Share();
  private static final PresetParameter<Integer> RANK =
      new PresetParameter.Whole("rank", 1, 100_000);
  private static final PresetParameter<String> VALUES =
      new PresetParameter.Word(List.of("f32", "f16", "int8"));
  private static final PresetParameter<String> ROTATED =
      new PresetParameter.Word(List.of("rotated", "plain"));

  private static final List<EncodingPreset> TABLE =
      List.of(
          new EncodingPreset(
              "dense-f32",
              List.of(),
              "dense-f32",
              "All elements as float32",
              "32",
              "Baseline",
              "McMahan et al., arXiv 1602.05629",
              given -> dense(given)),
          new EncodingPreset(
              "dense-f16",
              List.of(),
              "dense-f16",
              "All elements as float16",
              "16",
              "Halves traffic; deltas below about 1e-5 lose precision",
              "IEEE 754",
              given -> dense(given).with(Quantization.F16)),
          new EncodingPreset(
              DENSE_I16,
              List.of(),
              DENSE_I16,
              "All elements as 16-bit integers, scaled to each segment's largest",
              "16",
              "[Halves traffic](#scaled-16-bit-integers) at any size of the deltas",
              "–",
              given ->
                  dense(given)
                      .with(Quantization.affine(Short.SIZE, Fit.SYMMETRIC, Rounding.NEAREST))),
          new EncodingPreset(
              "low-rank",
              List.of(RANK),
              "low-rank(8)",
              "B of B·Aᵀ, with a random A per round; training is restricted to its row space",
              "32·rank/columns; 32 for vectors",
              "Wide layers",
              KONECNY + ", section 3.1",
              given ->
                  dense(given).with(Transformation.lowRank(given.whole())).withRestriction(true)),
          new EncodingPreset(
              "low-rank-projected",
              List.of(RANK),
              "low-rank-projected(8)",
              "B of an unrestricted delta, projected onto the row space",
              "As `low-rank`",
              "Comparison; drops the rest of the delta",
              "–",
              given -> dense(given).with(Transformation.lowRank(given.whole()))),
          new EncodingPreset(
              "random-mask",
              List.of(SHARE),
              "random-mask(0.1)",
              "A random subset per site and round; only it is trained",
              "32·p",
              "Partial training. Keep `weighted-mean`",
              KONECNY + ", section 3.1",
              given -> drawn(given, false).withRestriction(true)),
          new EncodingPreset(
              "subsample",
              List.of(SHARE),
              "subsample(0.1)",
              "A random subset, scaled by 1/p; unbiased",
              "32·p",
              "Stateless sites",
              KONECNY + ", section 3.2",
              given -> drawn(given, true)),
          new EncodingPreset(
              "probabilistic",
              List.of(new PresetParameter.Whole("bits", 1, 16), ROTATED),
              "probabilistic(2, rotated)",
              "Stochastic min-max quantization, after a randomized Hadamard transform unless"
                  + " `plain`; unbiased",
              "bits",
              "Stateless sites; `plain` suffices with many bits",
              KONECNY + ", section 3.2; Suresh et al., arXiv 1611.00429",
              given ->
                  dense(given)
                      .with(
                          given.word().equals("rotated")
                              ? Transformation.ROTATION
                              : Transformation.NONE)
                      .with(Quantization.affine(given.whole(), Fit.MIN_MAX, Rounding.STOCHASTIC))),
          new EncodingPreset(
              "random-k",
              List.of(SHARE),
              "random-k(0.1)",
              "A random subset, unscaled",
              "32·p",
              "Comparison with `top-k`",
              "Stich et al., arXiv 1809.07599",
              given -> drawn(given, false).withErrorFeedback(true)),
          new EncodingPreset(
              "top-k",
              List.of(SHARE, VALUES),
              "top-k(0.1, f16)",
              "The elements of largest magnitude",
              "H(p) + p·(32, 16 or 8)",
              "Matches dense accuracy",
              "Aji and Heafield, arXiv 1704.05021; Stich et al., arXiv 1809.07599",
              EncodingPresets::topK),
          new EncodingPreset(
              "sca",
              List.of(SHARE),
              "sca(0.01)",
              "Positions and mean of the largest positive or negative elements, whichever"
                  + " dominate",
              "H(p)",
              "Comparison with `stc`",
              "Asad et al., doi 10.3390/app10082864; Sattler et al., arXiv 1805.08768",
              given ->
                  dense(given)
                      .with(
                          new Sparsification(
                              Index.SMALLEST,
                              Selection.LARGEST_OF_ONE_SIGN,
                              given.share(),
                              1,
                              Allocation.UNIFORM,
                              false))
                      .with(Quantization.affine(0, Fit.MEAN_MAGNITUDE, Rounding.NEAREST))
                      .withErrorFeedback(true)),
          new EncodingPreset(
              "qsgd",
              List.of(new PresetParameter.Whole("bits", 2, 16)),
              "qsgd(4)",
              "Stochastic symmetric quantization; unbiased; omits zeros if that is shorter",
              "At most bits",
              "Stateless sites with mostly small values",
              "Alistarh et al., arXiv 1610.02132, with max-norm scaling",
              given ->
                  dense(given)
                      .with(new Sparsification(Index.SMALLEST, 1))
                      .with(
                          Quantization.affine(given.whole(), Fit.SYMMETRIC, Rounding.STOCHASTIC))),
          new EncodingPreset(
              "stc",
              List.of(SHARE),
              "stc(1/100)",
              "Sparse ternary compression: positions, signs and mean magnitude of the largest"
                  + " elements",
              "H(p) + p",
              "Very low traffic",
              "Sattler et al., arXiv 1903.02891",
              EncodingPresets::ternary),
          new EncodingPreset(
              "group-stc",
              List.of(SHARE),
              "group-stc(1/25)",
              "`stc` on groups of 4 adjacent elements, with a larger share for small blocks",
              "H(p)/4 + p",
              "[The least traffic](../dev/experiments/results/compression.md), but it can diverge",
              "This project",
              given ->
                  ternary(given)
                      .with(
                          new Sparsification(
                              Index.SMALLEST,
                              Selection.LARGEST,
                              given.share(),
                              GROUP,
                              Allocation.SQUARE_ROOT,
                              false))),
          new EncodingPreset(
              "top-binary",
              List.of(SHARE),
              "top-binary(1/100)",
              "SAFER's encoding, without its secret sharing; the same as `stc`",
              "H(p) + p",
              "Comparison",
              "Beguier and Tramel, arXiv 2007.14861",
              EncodingPresets::ternary),
          new EncodingPreset(
              BoundedError.NAME,
              List.of(new PresetParameter.RelativeError()),
              "bounded-error(0.5)",
              "Fitted low-rank factors or an entropy-coded grid per tensor, within a relative error",
              "Depends on the update",
              "For [slow links](#bounded-error)",
              "After Vogels et al., arXiv 1905.13727",
              given -> new BoundedError(given.share()).settings()),
          new EncodingPreset(
              SharedLowRank.GRID_NAME,
              List.of(),
              SharedLowRank.GRID_NAME,
              "Rotated values in three levels of a common step; Python sites only",
              "About log₂(2K + 1) at K sites",
              "For [slow links under secure aggregation](#shared-grid)",
              "After Suresh et al., arXiv 1611.00429",
              given -> SharedLowRank.GRID.settings()),
          new EncodingPreset(
              SharedLowRank.NAME,
              List.of(new PresetParameter.SharedRank()),
              "shared-low-rank(14)",
              "Projections onto directions from the previous sum, on a common grid; Python sites only",
              "At four sites, about rank/13 in wide matrices and 3.2 in others",
              "For [large models on the slowest links](#shared-low-rank); can cost accuracy",
              "After Vogels et al., arXiv 1905.13727",
              given -> new SharedLowRank(given.whole()).settings()));

  private EncodingPresets() {}

  /** All presets in the order of the documentation. */
  public static List<EncodingPreset> all() {
    return TABLE;
  }

  /** The signatures of all presets, with commas. */
  public static String signatures() {
    return TABLE.stream().map(EncodingPreset::signature).collect(Collectors.joining(", "));
  }

  /**
   * @param text a name with its arguments, such as {@code stc(1/100)}
   * @throws IllegalArgumentException if it is no preset, saying what is wrong with it
   */
  public static EncodingSettings parse(String text) {
    Matcher written = WRITTEN.matcher(text.replace(" ", ""));
    if (!written.matches()) {
      throw new IllegalArgumentException(
          "'%s' is not a name with optional arguments".formatted(text));
    }
    EncodingPreset preset =
        TABLE.stream()
            .filter(candidate -> candidate.name().equals(written.group(1)))
            .findFirst()
            .orElseThrow(
                () -> new IllegalArgumentException("there is no preset " + written.group(1)));
    List<String> arguments =
        written.group(2) == null || written.group(2).isEmpty()
            ? List.of()
            : Arrays.asList(written.group(2).split(",", -1));
    String name =
        arguments.isEmpty()
            ? preset.name()
            : preset.name() + "(" + String.join(", ", arguments) + ")";
    return preset.settings().apply(PresetArguments.of(name, preset.parameters(), arguments));
  }

  private static EncodingSettings dense(PresetArguments given) {
    return EncodingSettings.dense(given.text());
  }

  private static EncodingSettings drawn(PresetArguments given, boolean unbiased) {
    return dense(given)
        .with(
            new Sparsification(
                Index.SEEDED, Selection.LARGEST, given.share(), 1, Allocation.UNIFORM, unbiased));
  }

  private static EncodingSettings largest(PresetArguments given, Quantization quantization) {
    return dense(given)
        .with(new Sparsification(Index.SMALLEST, given.share()))
        .with(quantization)
        .withErrorFeedback(true);
  }

  private static EncodingSettings topK(PresetArguments given) {
    return largest(
        given,
        switch (given.word()) {
          case "f16" -> Quantization.F16;
          case "int8" -> Quantization.affine(Byte.SIZE, Fit.MIN_MAX, Rounding.NEAREST);
          default -> Quantization.F32;
        });
  }

  private static EncodingSettings ternary(PresetArguments given) {
    return largest(given, Quantization.affine(1, Fit.MEAN_MAGNITUDE, Rounding.NEAREST));
  }
}
