// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.job.config.FederationConfig;
import anabranch.local.LocalKeys;
import anabranch.protocol.message.Protection.Kind;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.privacy.Ciphers;
import anabranch.testbed.federation.SteppedFederation.Round;
import anabranch.testbed.federation.SteppedFederation.Site;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.function.UnaryOperator;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Masked and encrypted rounds against a float64 weighted mean, within the documented steps. */
class ProtectedRangesTest {

  private static final int PARAMETERS = 6;
  private static final float[] STATISTICS = {400, 2.5e5f, 1e-3f, 1e11f, 3e-7f, 0, -7e4f};
  private static final float[] CONSTANTS = {
    1, -1e9f, -Float.MAX_VALUE, -0f, 1.2345678e-30f, Float.NEGATIVE_INFINITY
  };
  private static final int VARIANCE = PARAMETERS;
  private static final int FIRST_CONSTANT = PARAMETERS + STATISTICS.length;

  @TempDir Path folder;

  private Ciphers cipher = Ciphers.LWE;
  private boolean singleWordModel;
  private float[] constants = CONSTANTS;
  private float[] initial;

  private SteppedFederation start(Kind kind, List<Site> sites, String... more) throws Exception {
    initial = new float[FIRST_CONSTANT + constants.length];
    Arrays.fill(initial, 0, PARAMETERS, 0.25f);
    Arrays.fill(initial, PARAMETERS, FIRST_CONSTANT, 1);
    System.arraycopy(constants, 0, initial, FIRST_CONSTANT, constants.length);
    List<TensorShape> tensors =
        List.of(
            new TensorShape("fc.weight", List.of(PARAMETERS - 1), Role.PARAMETER),
            new TensorShape("fc.bias", List.of(1), Role.PARAMETER),
            new TensorShape("bn.running_var", List.of(STATISTICS.length - 1), Role.BUFFER),
            new TensorShape("bn.running_mean", List.of(1), Role.BUFFER),
            new TensorShape("mask", List.of(constants.length), Role.BUFFER));
    ModelManifest plain =
        Segmenter.manifest("test", Map.of(), 4, List.of(new BlockShape("model", tensors)));
    LocalKeys keys = LocalKeys.generate(kind, cipher, Files.createTempDirectory(folder, "keys"));
    String[] settings =
        Stream.concat(Stream.of("round.quorum=3"), Stream.of(more)).toArray(String[]::new);
    FederationConfig config = SteppedFederation.config(keys, sites.size(), settings);
    int maxExponent = config.bounds().parameters();
    ModelManifest manifest =
        singleWordModel
            ? keys.modelKey().singleWordManifest(plain, maxExponent)
            : keys.modelKey().manifest(plain, maxExponent, config.privacy().bufferMaxExponent());
    return new SteppedFederation(config, keys, manifest, initial, sites);
  }

  /** Each site has its own steps and statistics, which also differ from round to round. */
  private static Site site(long samples, long seed) {
    return new Site(
        samples,
        weights -> {
          SplittableRandom random = new SplittableRandom(seed + Arrays.hashCode(weights));
          for (int i = 0; i < PARAMETERS; i++) {
            weights[i] += (float) random.nextDouble(-0.1, 0.1);
          }
          // The magnitudes move to other elements, so 1e11 is followed by 1e-3 and the reverse.
          int variances = STATISTICS.length - 1;
          int shift = Math.floorMod(Float.floatToIntBits(weights[VARIANCE]), variances);
          for (int i = 0; i < STATISTICS.length; i++) {
            float typical = STATISTICS[i < variances ? (i + shift) % variances : i];
            weights[VARIANCE + i] = typical * (float) random.nextDouble(0.5, 2);
          }
          return weights;
        });
  }

  private static List<Site> sites(long... samples) {
    return LongStream.range(0, samples.length).mapToObj(i -> site(samples[(int) i], i)).toList();
  }

  private static UnaryOperator<float[]> setting(int element, float value) {
    return weights -> {
      weights[element] = value;
      return weights;
    };
  }

  private static List<Site> all(int count, UnaryOperator<float[]> training) {
    return Collections.nCopies(count, new Site(10, training));
  }

  private void assertMean(Kind kind, List<Site> sites, float[] before, Round round) {
    assertThat(round.report().outcome())
        .as(round.skips().toString())
        .isEqualTo(RoundOutcome.COMPLETED);
    List<Site> answering = sites.stream().filter(site -> site.training() != null).toList();
    long weight = answering.stream().mapToLong(Site::samples).sum();
    double[] mean = new double[FIRST_CONSTANT];
    for (Site site : answering) {
      float[] trained = site.training().apply(before.clone());
      Arrays.setAll(mean, i -> mean[i] + (double) trained[i] * site.samples() / weight);
    }
    long largest = sites.stream().mapToLong(Site::samples).max().orElseThrow();
    double bits = Math.floor(Math.log(268_435_399.0 / 8 / sites.size()) / Math.log(2));
    double unit = Math.pow(2, Math.ceil(Math.log(largest) / Math.log(2)) - bits);
    double step = answering.size() / 2.0 * (kind == Kind.MASKED ? unit / weight : 0x1p-21);
    double reach =
        kind == Kind.MASKED ? 1 : (double) weight / sites.stream().mapToLong(Site::samples).sum();
    for (int i = 0; i < PARAMETERS; i++) {
      assertThat((double) round.weights()[i])
          .isCloseTo(before[i] + reach * (mean[i] - before[i]), within(step + Math.ulp(0.5f)));
    }
    for (int i = PARAMETERS; i < FIRST_CONSTANT; i++) {
      double rounding = Math.ulp((float) mean[i]) * 0.5000001;
      assertThat((double) round.weights()[i])
          .as("element %d", i)
          .isCloseTo(mean[i], within(rounding + (kind == Kind.MASKED ? 0 : 0x1p-54)));
    }
    assertThat(
            Arrays.equals(
                round.weights(), FIRST_CONSTANT, before.length, constants, 0, constants.length))
        .as("constants keep their bits")
        .isTrue();
  }

  private void assertRounds(Kind kind, List<Site> sites, int rounds, String... more)
      throws Exception {
    SteppedFederation federation = start(kind, sites, more);
    float[] before = initial;
    for (int i = 0; i < rounds; i++) {
      Round round = federation.next();
      assertMean(kind, sites, before, round);
      before = round.weights();
    }
  }

  @ParameterizedTest
  @Tag("full")
  @CsvSource({"MASKED, LWE, 12", "ENCRYPTED, LWE, 12", "ENCRYPTED, PAILLIER, 2"})
  void buffersOfAnyMagnitudeAreTheWeightedMean(Kind kind, Ciphers each, int rounds)
      throws Exception {
    cipher = each;
    assertRounds(kind, sites(7, 100, 33, 7000), rounds);
  }

  @ParameterizedTest
  @Tag("full")
  @EnumSource(names = {"MASKED", "ENCRYPTED"})
  void buffersAreTheMeanOfThoseWhoAnswerWhenTheLargestSiteDoesNot(Kind kind) throws Exception {
    List<Site> sites = new ArrayList<>(sites(3, 5, 11));
    sites.add(new Site(30_000, null));

    Round round = start(kind, sites).next();

    assertMean(kind, sites, initial, round);
    assertThat(round.report().note().contains("total weight of 19 instead of the planned 30019"))
        .isEqualTo(kind == Kind.ENCRYPTED);
  }

  @ParameterizedTest
  @Tag("full")
  @EnumSource(names = {"MASKED", "ENCRYPTED"})
  void largeConstantBesideStatisticsFitsTheRecords(Kind kind) throws Exception {
    constants = new float[kind == Kind.MASKED ? 131_000 : 12_000];
    for (int i = 0; i < constants.length; i++) {
      constants[i] = i % 3 == 0 ? -1e9f : (float) Math.sin(i * 1e-7);
    }
    assertRounds(kind, sites(1, 2, 1000), 1);
  }

  @Test
  @Tag("full")
  void buffersKeepTheirPrecisionWhenParametersHaveFewBits() throws Exception {
    Round round =
        start(Kind.MASKED, all(3, setting(VARIANCE, 123_456.79f)), "privacy.preset=safer").next();

    assertThat(round.weights()[VARIANCE]).isEqualTo(123_456.79f);
  }

  @Test
  @Tag("full")
  void wideBuffersTravelOnACompressedDownlink() throws Exception {
    SteppedFederation federation =
        start(Kind.MASKED, all(3, setting(VARIANCE, 400)), "downlink.preset=stc(1/2)");
    federation.next();

    assertThat(federation.next().weights()[VARIANCE]).isEqualTo(400);
  }

  @ParameterizedTest
  @Tag("full")
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          MASKED    | 5 | 1e13 | seed=1                       | 'fc.bias' has a change outside ±2^42      | parameters
          MASKED    | 5 | 1.5  | protection.bits=28           | 'fc.bias' has a change outside ±2^0       | parameters
          MASKED    | 5 | 9    | model.max-exponent.parameters=3 | 'fc.bias' has a change outside ±2^3    | parameters
          ENCRYPTED | 5 | 8.5  | seed=1                       | 'fc.bias' has a value outside ±2^3        | parameters
          MASKED    | 7 | 400  | model.max-exponent.buffers=6 | 'bn.running_var' has a change outside ±2^6 | buffers
          ENCRYPTED | 7 | 400  | model.max-exponent.buffers=6 | 'bn.running_var' has a value outside ±2^6 | buffers
          ENCRYPTED | 7 | 1e15 | seed=1                       | 'bn.running_var' has a value outside ±2^48 | buffers
          ENCRYPTED | 15 | 0   | seed=1                       | 'mask' has a value outside ±2^48          | buffers
          """)
  void siteSkipsTheRoundIfAValueDoesNotFit(
      Kind kind, int element, float value, String setting, String problem, String key)
      throws Exception {
    List<Site> sites = new ArrayList<>(all(3, setting(VARIANCE, 2)));
    sites.add(new Site(10, setting(element, value)));

    Round round = start(kind, sites, setting).next();

    assertThat(round.skips()).singleElement().asString().contains(problem, "max-exponent." + key);
    assertThat(round.weights()[element]).isEqualTo(initial[element]);
    assertThat(round.weights()[VARIANCE]).isEqualTo(2);
  }

  @Test
  @Tag("full")
  void encryptedParameterStopsAtItsRangeInsteadOfWrapping() throws Exception {
    SteppedFederation federation =
        start(Kind.ENCRYPTED, all(4, weights -> setting(0, weights[0] + 3).apply(weights)));

    assertThat(federation.next().weights()[0]).isEqualTo(3.25f);
    assertThat(federation.next().weights()[0]).isEqualTo(6.25f);
    Round third = federation.next();
    assertThat(third.skips()).hasSize(4).allMatch(reason -> reason.contains("'fc.weight'"));
    assertThat(third.weights()[0]).isEqualTo(6.25f);
  }

  @Test
  @Tag("full")
  void largeSiteDoesNotOvershootInAnAsynchronousEncryptedRound() throws Exception {
    List<Site> sites = new ArrayList<>(List.of(new Site(10_000, setting(0, 7))));
    sites.addAll(all(9, UnaryOperator.identity()));

    Round round = start(Kind.ENCRYPTED, sites, "round.trigger=fedbuff(3)").next();

    assertThat(round.weights()[0]).isCloseTo(0.25f + 6.75f * 10_000 / 10_020, within(1e-6f));
  }

  @Test
  @Tag("full")
  void initialWeightsOutsideTheRangeAreRefused() {
    assertThatThrownBy(
            () -> start(Kind.ENCRYPTED, sites(1, 1, 1), "model.max-exponent.parameters=-3"))
        .hasMessageContainingAll("'fc.weight'", "±2^-3", "model.max-exponent.parameters", "0.25");
  }

  @ParameterizedTest
  @Tag("full")
  @ValueSource(ints = {1, 3})
  void oneOutdatedUnmaskingServerOfThreeIsIgnored(int server) throws Exception {
    List<Site> sites = sites(1, 20, 300);
    SteppedFederation federation = start(Kind.MASKED, sites, "protection.bits=28");
    federation.outdatedServers.add(server);

    assertMean(Kind.MASKED, sites, initial, federation.next());
  }

  @Test
  @Tag("full")
  void outdatedUnmaskingServersAreNamedUntilTheyAreUpgraded() throws Exception {
    constants = new float[] {1};
    SteppedFederation federation =
        start(Kind.MASKED, all(3, setting(VARIANCE, 40)), "protection.bits=28");
    federation.outdatedServers.addAll(List.of(1, 2, 3));

    Round first = federation.next();
    assertThat(first.report().outcome()).isEqualTo(RoundOutcome.NOT_OPENED);
    assertThat(first.report().note()).contains("unmasking servers [1, 2] is too old");
    assertThat(first.weights()).isEqualTo(initial);

    federation.outdatedServers.clear();
    assertThat(federation.next().weights()[VARIANCE]).isEqualTo(40);
  }

  @Test
  @Tag("full")
  void reportNamesARangeThatTheEncryptedModelWasNotCreatedWith() throws Exception {
    singleWordModel = true;
    constants = new float[] {1};

    Round round =
        start(Kind.ENCRYPTED, all(3, setting(VARIANCE, 2)), "model.max-exponent.buffers=20").next();

    assertThat(round.report().note())
        .contains("model.max-exponent.buffers has no effect", "created with 3");
  }

  @Test
  @Tag("slow")
  void singleWordEncryptedModelKeepsTrainingAndNoVarianceTurnsNegative() throws Exception {
    singleWordModel = true;
    constants = new float[] {1};
    List<Site> sites = new ArrayList<>(all(3, setting(VARIANCE, 0)));

    // A third of 2^21 units rounds up, and three of those would be more than the variance.
    assertThat(start(Kind.ENCRYPTED, sites).next().weights()[VARIANCE]).isBetween(0f, 3 * 0x1p-21f);

    sites.add(new Site(10, setting(VARIANCE, 400)));
    assertThat(start(Kind.ENCRYPTED, sites).next().skips())
        .singleElement()
        .asString()
        .contains("'bn.running_var'", "±8", "wide buffers");
  }
}
