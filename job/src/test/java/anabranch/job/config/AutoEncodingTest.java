// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.model.ModelOutline;
import java.io.IOException;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class AutoEncodingTest {
  private static final String MLP = "1024x784,1024,10x1024,10";
  private static final String KEYS =
      " protection.job-key=" + "09".repeat(32) + " protection.key-file=job.key";
  private static final String MASKED = "protection.kind=masked protection.scheme=between-sites";

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          plain  |     |                                | bounded-error(0.25) | bounded-error(0.25)
          sealed | 2   |                                | bounded-error(0.25) | bounded-error(0.25)
          masked |     |                                | shared-grid         | bounded-error(0.25)
          masked | 50  |                                | shared-grid         | bounded-error(0.25)
          masked | 2   | downlink.preset=none           | shared-grid         | none
          plain  | 150 |                                | dense-i16           | dense-i16
          masked | 150 |                                | shared-grid         | bounded-error(0.25)
          masked | 150 | round.limit=4                  | dense-f32           | dense-i16
          plain  | 900 |                                | dense-f32           | none
          plain  | 2   | round.limit=4                  | dense-i16           | dense-i16
          plain  | 2   | cohort.size=3                  | dense-i16           | dense-i16
          plain  | 2   | aggregation.optimizer=nesterov | dense-i16           | dense-i16
          plain  | 2   | noise.by=clients               | dense-f32           | dense-i16
          masked | 2   | protection.bits=16             | dense-f32           | dense-i16
          plain  | 2   | training.method=scaffold       | dense-f32           | none
          plain  | 2   | encoding.value=bf16            | custom              | none
          masked | 2   | privacy.preset=safer           | subsample(0.1)      | none
          """)
  void choosesFromTheRateAndTheOtherSettings(
      String protection, Double mbit, String more, String uplink, String downlink)
      throws ConfigException, IOException {
    String kind =
        switch (protection) {
          case "masked" -> MASKED + KEYS;
          case "sealed" -> "protection.kind=sealed" + KEYS;
          default -> "protection.kind=plain";
        };

    FederationConfig config =
        load(choose(MLP, mbit, more == null ? kind : kind + " " + more).settings());

    assertThat(config.encoding().preset()).isEqualTo(uplink);
    assertThat(config.publicSettings()).containsEntry("downlink.preset", downlink);
  }

  @Test
  void aSmallModelIsCompressedOnlyOnALinkThatIsKnownToBeSlow() throws ConfigException, IOException {
    String adapter = "-30522x384,-384x384,16x384,384x16,16x384,384x16";

    assertThat(choose(adapter, null, "seed=1").explanation())
        .isEqualTo(
            "auto chose encoding.preset=dense-f32, because an update has only 24,576 values, which"
                + " are sent quickly");
    assertThat(choose(adapter, 2.0, "seed=1").explanation())
        .contains("encoding.preset=bounded-error", "the slowest site has 2.0 Mbit/s");
    assertThat(choose("10x784,10", 0.01, "seed=1").explanation()).contains("dense-f32");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          a wide first layer        | 30,30,4096x30,4096,1x4096,1          | true
          a linear model            | 100x400,100                          | true
          an LSTM on measurements   | 1024x12,1024x256,1024,1024,1x256     | true
          categories before numbers | 50x8,90x6,512x34,512x512,1x512       | true
          pixels                    | 1024x784,1024,10x1024,10             | false
          a convolution             | 64x3x7x7,64,10x64                    | false
          a language model          | 1000x128,12x128,384x128,1000x128     | false
          a bag of words            | 20001x32,77x32                       | false
          a head on a frozen layer  | -512x30,77x512                       | false
          """)
  void recognizesAFirstLayerThatMayReadATable(String model, String shapes, boolean expected) {
    assertThat(ModelOutline.parse(shapes).mayReadTable()).as(model).isEqualTo(expected);
  }

  @Test
  void fewBitsOnFastLinksAreExplainedByTheMasks() throws ConfigException, IOException {
    assertThat(choose(MLP, 150.0, MASKED + KEYS).explanation())
        .endsWith("because exact masked updates would take longer even on these fast links");
  }

  @Test
  void aTrainedEmbeddingKeepsSixteenBits() throws ConfigException, IOException {
    assertThat(choose("20001x64,600x64,10x600", 2.0, "seed=1").settings())
        .containsEntry("encoding.preset", "dense-i16");
    assertThat(choose("-20001x64,600x64,10x600", 2.0, "seed=1").settings())
        .containsEntry("encoding.preset", "bounded-error(0.25)");
  }

  @ParameterizedTest
  @ValueSource(strings = {"3x", ",", "3x-4", "99999999999", "wide"})
  void malformedShapesAreRefused(String shapes) {
    assertThatThrownBy(() -> ModelOutline.parse(shapes)).hasMessageContaining("malformed");
  }

  @Test
  void aPublishedModelCannotHaveIt() {
    assertThat(Configurations.error("encoding.preset=auto"))
        .contains("auto works only as the encoding.preset of a submitted training run");
  }

  private static AutoEncoding choose(String shapes, Double mbit, String settings)
      throws ConfigException, IOException {
    Map<String, String> all = new TreeMap<>(Map.of("encoding.preset", "auto", "cohort.size", "4"));
    for (String setting : settings.split(" ")) {
      all.put(setting.split("=")[0], setting.split("=")[1]);
    }
    OptionalDouble rate = mbit == null ? OptionalDouble.empty() : OptionalDouble.of(mbit * 1e6 / 8);
    return AutoEncoding.choose(all, 4, ModelOutline.parse(shapes), rate, AutoEncodingTest::load);
  }

  private static FederationConfig load(Map<String, String> settings) throws ConfigException {
    return Configurations.with(
        settings.entrySet().stream().map(Object::toString).toArray(String[]::new));
  }
}
