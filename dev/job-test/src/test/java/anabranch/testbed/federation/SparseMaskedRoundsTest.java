// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.job.config.ConfigException;
import anabranch.local.LocalKeys;
import anabranch.protocol.message.Protection.Kind;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ElectedGroups;
import anabranch.testbed.federation.SteppedFederation.Round;
import anabranch.testbed.federation.SteppedFederation.Site;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.IntToDoubleFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Sparse masked rounds against plain float64 sums of the same sparse updates. */
@Tag("slow")
class SparseMaskedRoundsTest {

  private static final int MATRIX = 37 * 53;
  private static final int SIZE = MATRIX + 37;
  private static final long[] SAMPLES = {3, 50, 7, 21, 12};
  private static final int DROPOUT = 1;
  private static final int ROUNDS = 5;

  /** Above the grid's step and the rounding to float32; a site's change is about 1e-2. */
  private static final double TOLERANCE = 2e-6;

  @TempDir Path folder;

  private final float[] initial = floats(new SplittableRandom(1).doubles(SIZE, -1, 1).toArray());
  private final double[][] changes = new double[SAMPLES.length][];
  private final double[][] residuals = new double[SAMPLES.length][SIZE];
  private boolean dropsOut;

  private SteppedFederation start(Kind kind, List<Site> sites, String... more) throws Exception {
    LocalKeys keys = LocalKeys.generate(kind, Ciphers.LWE, Files.createTempDirectory(folder, "k"));
    String[] settings =
        Stream.concat(Stream.of("round.quorum=3", "cohort.min-available=3"), Stream.of(more))
            .toArray(String[]::new);
    List<TensorShape> tensors =
        List.of(
            new TensorShape("fc.weight", List.of(37, 53), Role.PARAMETER),
            new TensorShape("fc.bias", List.of(37), Role.PARAMETER));
    return new SteppedFederation(
        SteppedFederation.config(keys, sites.size(), settings),
        keys,
        Segmenter.manifest("test", Map.of(), 4, List.of(new BlockShape("model", tensors))),
        initial,
        sites);
  }

  /** Sites that add their entry of {@link #changes}, wherever they start. */
  private List<Site> sites() {
    return IntStream.range(0, SAMPLES.length)
        .mapToObj(site ->
            new Site(
                SAMPLES[site],
                weights -> {
                  if (dropsOut && site == DROPOUT) {
                    throw new IllegalStateException("dropped out");
                  }
                  return floats(each(i -> weights[i] + changes[site][i]));
                }))
        .toList();
  }

  /** Runs a round with new changes, and adds those of its contributors to their residuals. */
  private Round next(SteppedFederation federation, int number) throws Exception {
    dropsOut = number == 3;
    Arrays.setAll(
        changes,
        site -> new SplittableRandom(10L * number + site).doubles(SIZE, -0.01, 0.01).toArray());
    Round round = federation.next();
    assertThat(round.report().outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(round.report().note()).doesNotContain("stay as they were");
    if (dropsOut) {
      assertThat(round.plan().cohort()).hasSize(SAMPLES.length);
      assertThat(contributors(round)).containsExactly(0, 2, 3, 4);
    }
    for (int site : contributors(round)) {
      Arrays.setAll(residuals[site], i -> residuals[site][i] + changes[site][i]);
    }
    return round;
  }

  @ParameterizedTest
  @CsvSource({
    "encoding.preset=top-k(0.05), 100, false",
    "encoding.preset=top-k(0.05), 100, true",
    "privacy.preset=masked-top-k, 160, false"
  })
  void votedSumIsThePlainSumAtCommonPositions(String setting, int sent, boolean olderServers)
      throws Exception {
    SteppedFederation federation = start(Kind.MASKED, sites(), setting);
    federation.outdatedServers.addAll(olderServers ? Set.of(1, 2, 3) : Set.of());
    float[] before = initial;
    for (int number = 1; number <= ROUNDS; number++) {
      Round round = next(federation, number);
      float[] old = before;
      int[] moved = IntStream.range(0, SIZE).filter(i -> round.weights()[i] != old[i]).toArray();
      int[] sites = contributors(round);
      double weight = IntStream.of(sites).mapToLong(site -> SAMPLES[site]).sum();

      // The last group has two elements instead of four.
      assertThat(moved.length).isBetween(sent - 2, sent);
      for (int i : moved) {
        double sum = IntStream.of(sites).mapToDouble(s -> SAMPLES[s] * residuals[s][i]).sum();
        assertThat((double) round.weights()[i]).isCloseTo(old[i] + sum / weight, within(TOLERANCE));
        IntStream.of(sites).forEach(site -> residuals[site][i] = 0);
      }
      before = round.weights();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void saferSumIsTheMeanScaleTimesTheMeanSign(boolean olderServers) throws Exception {
    SteppedFederation federation = start(Kind.MASKED, sites(), "privacy.preset=safer-top-binary");
    federation.outdatedServers.addAll(olderServers ? Set.of(1, 2, 3) : Set.of());
    float[] before = initial;
    for (int number = 1; number <= ROUNDS; number++) {
      Round round = next(federation, number);
      int[] sites = contributors(round);
      double[] signs = new double[SIZE];
      double scales = 0;
      for (int site : sites) {
        double[] owed = residuals[site];
        int[] largest = largest(i -> owed[i], SIZE, 200);
        double scale = IntStream.of(largest).mapToDouble(i -> Math.abs(owed[i])).sum() / 200;
        scales += scale;
        for (int i : largest) {
          signs[i] += Math.signum(owed[i]);
          owed[i] -= Math.copySign(scale, owed[i]);
        }
      }
      float[] old = before;
      double step = scales / sites.length / sites.length;

      assertThat(each(i -> round.weights()[i]))
          .containsExactly(each(i -> old[i] + step * signs[i]), within(TOLERANCE));
      before = round.weights();
    }
  }

  @Test
  void prunedSumIsThePlainSumAndPrunedWeightsAreExactlyZero() throws Exception {
    String method = "training.method=admm(keep=0.1, penalty=0.3, rounds=2)";
    SteppedFederation masked = start(Kind.MASKED, sites(), method);
    float[] before = initial;
    for (int number = 1; number <= ROUNDS; number++) {
      Round round = next(masked, number);
      float[] old = before;
      int[] sites = contributors(round);
      double weight = IntStream.of(sites).mapToLong(site -> SAMPLES[site]).sum();
      double[] expected = new double[SIZE];
      IntStream.concat(
              IntStream.of(largest(i -> old[i], MATRIX, number <= 2 ? MATRIX : 196)),
              IntStream.range(MATRIX, SIZE))
          .forEach(i ->
              expected[i] =
                  old[i]
                      + IntStream.of(sites).mapToDouble(s -> SAMPLES[s] * changes[s][i]).sum()
                          / weight);

      assertThat(each(i -> round.weights()[i])).containsExactly(expected, within(TOLERANCE));
      if (number > 2) {
        assertThat(IntStream.range(0, MATRIX).filter(i -> round.weights()[i] != 0)).hasSize(196);
        assertThat(round.report().traffic().payloadBytes())
            .isLessThan((long) (0.13 * Float.BYTES * SIZE * sites.length));
      }
      before = round.weights();
    }
  }

  @Test
  void twoVotesElectAPositionAndOneDoesNot() throws Exception {
    SteppedFederation federation = start(Kind.MASKED, sites(), "encoding.preset=top-k(0.01)");
    Arrays.setAll(changes, site -> new double[SIZE]);
    changes[0][700] = 0.9;
    changes[2][1500] = 1e-3;
    changes[1][1500] = -2e-3;

    assertThat(federation.next().weights()).as("neither was drawn").isEqualTo(initial);
    Round second = federation.next();

    assertThat(ElectedGroups.of(second.plan()).get(0)).containsExactly(1500);
    assertThat(second.weights()[1500]).isNotEqualTo(initial[1500]);
  }

  /** Three changes of 0.9 pile up in the residuals, and the range of a round is ±1. */
  @ParameterizedTest
  @ValueSource(strings = {"privacy.preset=masked-top-k", "privacy.preset=safer-top-binary"})
  void residualBeyondTheRangeArrivesInLaterRounds(String preset) throws Exception {
    SteppedFederation federation = start(Kind.MASKED, sites(), preset, "cohort.min-available=5");
    float[] weights = initial;
    for (int number = 1; number <= 18; number++) {
      double change = number <= 3 ? 0.9 : 0;
      Arrays.setAll(changes, site -> each(i -> i < 400 ? change : 0));
      Round round = federation.next();
      assertThat(round.skips()).isEmpty();
      weights = round.weights();
    }
    float[] last = weights;

    assertThat(each(i -> last[i] - initial[i]))
        .containsExactly(each(i -> i < 400 ? 2.7 : 0), within(1e-5));
  }

  @Test
  void changeBeyondTheRangeIsStillReported() throws Exception {
    SteppedFederation federation = start(Kind.MASKED, sites(), "privacy.preset=masked-top-k");
    Arrays.setAll(changes, site -> each(i -> site == 0 ? 1.5 : 0));

    assertThat(federation.next().skips())
        .singleElement()
        .asString()
        .contains("raise model.max-exponent.parameters");
  }

  /** Diverges if sites train from the published weights alone. */
  @Test
  @Tag("full")
  void convergesOnAConvexProblemWithDifferentOptimaAtTheSites() throws Exception {
    SplittableRandom random = new SplittableRandom(5);
    double[] curvature = random.doubles(SIZE, 0.1, 0.9).toArray();
    double[] optimum = new double[SIZE];
    List<Site> sites = new ArrayList<>();
    for (int site = 0; site < 4; site++) {
      double[] own = each(i -> initial[i] + random.nextDouble(-0.1, 0.3));
      Arrays.setAll(optimum, i -> optimum[i] + own[i] / 4);
      sites.add(new Site(10, w -> floats(each(i -> w[i] + curvature[i] * (own[i] - w[i])))));
    }
    SteppedFederation federation = start(Kind.MASKED, sites, "privacy.preset=masked-top-k");
    float[] weights = initial;
    for (int round = 0; round < 100; round++) {
      weights = federation.next().weights();
    }

    assertThat(distance(weights, optimum)).isLessThan(0.1 * distance(initial, optimum));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          encoding.preset=top-k(0.1)      | aggregation.clipping=norm(1) | Set aggregation.clipping to none
          encoding.preset=top-k(0.1)      | noise.by=clients             | noise.by clients
          encoding.preset=top-k(0.1)      | noise.by=job                 | noise.by job
          encoding.preset=top-k(0.1)      | training.method=ditto        | protection.kind masked
          encoding.preset=top-k(0.1, f16) | round.limit=1                | protection.kind masked
          encoding.preset=stc(0.1)        | round.max-samples=1          | protection.kind masked
          encoding.preset=top-binary(0.1) | round.limit=1                | Set round.max-samples to 1
          """)
  void combinationsWithoutAMaskedLayoutAreRefused(String encoding, String other, String message) {
    assertThatThrownBy(() -> start(Kind.MASKED, sites(), encoding, other))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining(message);
  }

  private static int[] contributors(Round round) {
    return round.report().contributions().stream()
        .mapToInt(each -> Integer.parseInt(each.clientId().substring("site-".length())))
        .toArray();
  }

  private static int[] largest(IntToDoubleFunction values, int length, int count) {
    return IntStream.range(0, length)
        .boxed()
        .sorted(Comparator.comparingDouble(i -> -Math.abs(values.applyAsDouble(i))))
        .limit(count)
        .mapToInt(i -> i)
        .toArray();
  }

  private static double distance(float[] weights, double[] other) {
    return Math.sqrt(Arrays.stream(each(i -> Math.pow(weights[i] - other[i], 2))).sum());
  }

  private static double[] each(IntToDoubleFunction value) {
    return IntStream.range(0, SIZE).mapToDouble(value).toArray();
  }

  private static float[] floats(double[] values) {
    float[] floats = new float[values.length];
    IntStream.range(0, values.length).forEach(i -> floats[i] = (float) values[i]);
    return floats;
  }
}
