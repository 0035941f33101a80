// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed.federation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.config.FederationConfigLoader;
import anabranch.local.LocalKeys;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import org.apache.commons.math3.stat.StatUtils;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** What protections and noise make of the model, by the code of clients, openers and job. */
@Tag("slow")
class PrivateFederationTest {

  private static final ModelDefinition SMALL =
      Architecture.MLP.define(Map.of("inputs", "20", "hidden", "8"));
  private static final ModelDefinition MILLION =
      Architecture.MLP.define(Map.of("inputs", "1000", "hidden", "1000"));

  @TempDir Path folder;

  private Ciphers cipher = Ciphers.LWE;
  private ModelDefinition model = SMALL;
  private List<FleetClient> clients = VersionHashesTest.clients(10);

  private List<CompletedRound> run(Protection.Kind kind, int rounds, String... more)
      throws Exception {
    LocalKeys keys = LocalKeys.generate(kind, cipher, Files.createTempDirectory(folder, "keys"));
    List<String> settings = new ArrayList<>(keys.settings());
    settings.addAll(
        List.of(
            "federation=private",
            "kafka.bootstrap-servers=nobody:9092",
            "round.limit=" + rounds,
            "cohort.size=" + clients.size(),
            "cohort.min-available=" + clients.size()));
    settings.addAll(List.of(more));
    List<CompletedRound> completed = new ArrayList<>();
    new InProcessFederation(
            FederationConfigLoader.load(null, settings),
            model,
            model.initialWeights(1),
            clients,
            Pace.AT_ONCE,
            keys)
        .run(completed::add);
    return completed;
  }

  private static List<String> hashes(List<CompletedRound> rounds) {
    return rounds.stream().map(round -> ModelHash.of(round.weights())).toList();
  }

  @Test
  void everyMaskedVersionHasTheBitsOfThePlainOneOnTheSameGrid() throws Exception {
    // Buffers have their own encoding, which ProtectedRangesTest covers.
    model =
        Architecture.RESNET.define(
            Map.of("layers", "1,1", "widths", "4,8", "norm", "group", "cuts", "1", "size", "8"));

    assertThat(hashes(run(Protection.Kind.MASKED, 20, "protection.bits=28")))
        .hasSize(20)
        .doesNotHaveDuplicates()
        .isEqualTo(
            hashes(
                run(
                    Protection.Kind.PLAIN,
                    20,
                    "protection.bits=28",
                    "model.max-exponent.parameters=0",
                    "model.max-exponent.buffers=6",
                    "aggregation.clipping=none")));
  }

  @Test
  void sealsChangeNoBit() throws Exception {
    assertThat(hashes(run(Protection.Kind.SEALED, 3, "privacy.preset=esmfl")))
        .isEqualTo(hashes(run(Protection.Kind.PLAIN, 3, "training.method=admm")));
  }

  @ParameterizedTest
  @EnumSource
  @Tag("full")
  void encryptedModelIsTheSumOfTheClientsWholeNumbers(Ciphers each) throws Exception {
    cipher = each;
    clients = List.of(new Shift(1, 0x1p-4f).client(), new Shift(2, -0x1p-7f).client());
    long ofRound = Math.round(0x1p17 / 3) - Math.round(0x1p14 * 2 / 3);
    float[] first = SMALL.initialWeights(1).get(0);

    assertThat(run(Protection.Kind.ENCRYPTED, 3, "round.quorum=2"))
        .hasSize(3)
        .allSatisfy(round ->
            assertThat(
                    IntStream.range(0, first.length)
                        .mapToDouble(
                            i -> round.weights().get(0)[i] * 0x1p21 - Math.rint(first[i] * 0x1p21)))
                .containsOnly((double) round.version() * ofRound));
  }

  @Test
  void ciphertextsForOlderVersionsAreAddedAsTheyCome() throws Exception {
    clients = Collections.nCopies(7, new Shift(1, 3 * 0x1p-6f).client());

    List<CompletedRound> rounds = run(Protection.Kind.ENCRYPTED, 5, "privacy.preset=aono");

    assertThat(rounds.get(4).report().contributions()).anyMatch(each -> each.staleness() > 0);
    assertThat(changes(rounds.get(4)).average().orElseThrow()).isCloseTo(15 * 0x1p-6, within(1e-6));
  }

  @ParameterizedTest
  @CsvSource({
    "PLAIN, job, 1, 1",
    "MASKED, job, 1, 1",
    "MASKED, clients, 3, 1",
    "PLAIN, clients, 1, 3"
  })
  void publishedSumIsOfClippedUpdatesAndHasTheVarianceOfItsNoise(
      Protection.Kind kind, String by, int honest, int noises) throws Exception {
    model = MILLION;
    clients =
        IntStream.of(1, 5, 500).mapToObj(samples -> new Shift(samples, 0.1f).client()).toList();

    double[] sum =
        changes(
                run(
                        kind,
                        1,
                        "round.quorum=3",
                        "noise.by=" + by,
                        "noise.honest=" + honest,
                        "noise.clip=0.5",
                        "noise.multiplier=0.1")
                    .get(0))
            .map(mean -> 3 * mean)
            .toArray();

    assertThat(StatUtils.variance(sum) / (noises * 0.05 * 0.05)).isCloseTo(1, within(0.01));
    assertThat(StatUtils.mean(sum) * Math.sqrt(sum.length)).isCloseTo(3 * 0.5, within(0.5));
  }

  @Test
  void nobodyIsDrawnBeyondHisBudgetAndReportsHaveTheEpsilonOfTheMostUsed() throws Exception {
    Map<String, Integer> turns = new HashMap<>();

    for (CompletedRound round :
        run(
            Protection.Kind.PLAIN,
            100,
            "cohort.size=3",
            "round.quorum=1",
            "noise.by=job",
            "noise.multiplier=2",
            "noise.epsilon=8")) {
      round.report().contributions().forEach(each -> turns.merge(each.clientId(), 1, Integer::sum));
      assertThat(round.report().epsilon())
          .isEqualTo(PrivacyLoss.ofRelease(2).times(Collections.max(turns.values())).epsilon(1e-5));
    }

    assertThat(turns.values()).hasSize(10).containsOnly(11);
  }

  @Test
  void clientsShareTheNoiseOnCommonPositionsAndKeepTheirMetrics() throws Exception {
    CompletedRound round = run(Protection.Kind.MASKED, 1, "privacy.preset=fedopt-asad").get(0);

    assertThat(changes(round).filter(change -> change != 0).count())
        .as("a tenth of 168")
        .isBetween(5L, 35L);
    assertThat(round.report().metrics()).isEmpty();
  }

  @Test
  void adaptiveClipShrinksToTheNormsAndTheNoiseWithIt() throws Exception {
    clients = Collections.nCopies(10, new Shift(1, 0).client());

    List<CompletedRound> rounds =
        run(
            Protection.Kind.PLAIN,
            31,
            "noise.by=job",
            "noise.multiplier=0.1",
            "noise.adaptive=true");

    assertThat(Math.log(rounds.get(30).report().deltaNorm() / rounds.get(0).report().deltaNorm()))
        .isCloseTo(-30 * 0.2 * 0.5, within(0.4));
  }

  @Test
  void trainerThatKnowsOfNoNoiseSendsNothingWhereItIsToAddSome() {
    assertThatThrownBy(() -> run(Protection.Kind.PLAIN, 1, "noise.by=training"))
        .rootCause()
        .hasMessageContaining(Noise.STEPS);
  }

  @Test
  void runningStatisticsAreRefusedUnderNoise() {
    model = VersionHashesTest.STAGED;

    assertThatThrownBy(() -> run(Protection.Kind.PLAIN, 1, "noise.by=job"))
        .hasMessageContaining("noise.by");
  }

  /** Of the first block, since version 0. */
  private DoubleStream changes(CompletedRound round) {
    float[] first = model.initialWeights(1).get(0);
    float[] now = round.weights().get(0);
    return IntStream.range(0, first.length).mapToDouble(i -> now[i] - first[i]);
  }

  /** Moves all weights alike. */
  private record Shift(long samples, float by) implements LocalTrainer {
    FleetClient client() {
      return new FleetClient(this, 0);
    }

    @Override
    public TrainingResult train(TrainingTask task) {
      Map<Integer, float[]> blocks = new HashMap<>();
      task.trainBlocks().forEach(block -> blocks.put(block, task.weights().get(block).clone()));
      blocks
          .values()
          .forEach(vector -> IntStream.range(0, vector.length).forEach(i -> vector[i] += by));
      return new TrainingResult(blocks, samples, Map.of());
    }
  }
}
