// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.AggregationPolicy;
import anabranch.udf.round.CohortPolicy;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.round.RoundPolicy;
import anabranch.udf.stage.MemoryUse;
import anabranch.udf.stage.StageSchedule;
import anabranch.udf.stage.curriculum.Curriculum;
import anabranch.udf.version.AveragePolicy;
import java.util.Map;

/**
 * A checked configuration: every value is in its range and none contradicts another. The keys, with
 * defaults and units, stand in {@code docs/configuration.md}.
 *
 * @param settings of the federation that are not defaults, see {@link FederationPolicy#settings}
 * @param federation name, fit for topic names
 * @param seed of everything that is drawn
 * @param kafka brokers and topics
 * @param modelRing versions of a segment that the model topic keeps apart, at least 2
 * @param bounds how large values of an update may be
 * @param cohort whom a round draws
 * @param round when a round ends and what counts
 * @param aggregation how updates become a version
 * @param training how clients train
 * @param encoding how clients encode
 * @param downlink how new versions of the model travel
 * @param schedule which stage a round trains
 * @param curriculum with which curriculum weights
 * @param checkpoint how often the job's state is saved and where
 * @param reportSimilarity whether reports tell how similar the updates of a round were
 * @param signed whether clients have to sign what they write
 * @param memory what is made of the memory that clients declare
 * @param average whether a running mean of versions is kept, and when it is published
 * @param privacy who may see updates
 * @param publicSettings every key with its effective value, secrets hidden, for display
 */
public record FederationConfig(
    String settings,
    String federation,
    long seed,
    KafkaConfig kafka,
    int modelRing,
    MagnitudeBounds bounds,
    CohortPolicy cohort,
    RoundPolicy round,
    AggregationPolicy aggregation,
    TrainingSettings training,
    EncodingSettings encoding,
    DownlinkConfig downlink,
    StageSchedule schedule,
    Curriculum curriculum,
    CheckpointConfig checkpoint,
    boolean reportSimilarity,
    boolean signed,
    MemoryUse memory,
    AveragePolicy average,
    PrivacyPolicy privacy,
    Map<String, String> publicSettings) {

  public FederationConfig {
    publicSettings = Map.copyOf(publicSettings);
  }

  /** The names of the federation's topics. */
  public Topics topics() {
    return new Topics(federation);
  }

  /** What the coordinator decides by. */
  public FederationPolicy policy() {
    return new FederationPolicy(
        settings,
        federation,
        seed,
        cohort,
        round,
        schedule,
        curriculum,
        aggregation,
        training,
        encoding,
        bounds,
        reportSimilarity,
        signed,
        downlink.policy(),
        memory,
        average,
        privacy);
  }

  /** The same with another text to derive plan ids from. */
  @Internal
  public FederationConfig withSettings(String other) {
    return with(other, kafka);
  }

  /** The same configuration with another listener of its broker. Plan ids do not change. */
  @Internal
  public FederationConfig through(String address, Map<String, String> login) {
    return with(settings, kafka.through(address, login));
  }

  private FederationConfig with(String otherSettings, KafkaConfig otherKafka) {
    return new FederationConfig(
        otherSettings,
        federation,
        seed,
        otherKafka,
        modelRing,
        bounds,
        cohort,
        round,
        aggregation,
        training,
        encoding,
        downlink,
        schedule,
        curriculum,
        checkpoint,
        reportSimilarity,
        signed,
        memory,
        average,
        privacy,
        publicSettings);
  }
}
