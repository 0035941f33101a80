// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.job.SubmissionException;
import anabranch.job.config.FederationConfig;
import anabranch.job.kafka.TopicSnapshot;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.UpdateSize;
import java.util.List;
import java.util.Properties;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Config;

/**
 * Whether the topic of updates has room for two rounds. The job reads payloads from it when their
 * turn comes, and again after a restart: what a limit by size has taken by then ends the round.
 */
final class RoundsKeptCheck implements Check {

  private static final String LIMIT = "retention.bytes";
  static final int ROUNDS = 2;

  @Override
  public String name() {
    return "rounds kept";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    String topic = examination.config().topics().updates();
    if (!examination.kafka().descriptions().containsKey(topic)) {
      throw new NotCheckedException("there is no topic " + topic);
    }
    Config settings = examination.kafka().topicSettings(List.of(topic)).get(topic);
    long limit = KafkaProbe.number(settings, LIMIT);
    if (limit < 0) {
      return Finding.ok(name(), "%s has no limit by size".formatted(topic));
    }
    int partitions = examination.kafka().descriptions().get(topic).partitions().size();
    long needed = ROUNDS * roundBytes(examination) / partitions;
    if (limit < needed) {
      return Finding.failed(
          name(),
          "%s: %s is %d for each of %d partitions, but two rounds need up to %d bytes"
              .formatted(topic, LIMIT, limit, partitions, needed),
          "raise it to %d or more, or remove the setting to retain by time only".formatted(needed));
    }
    return Finding.ok(name(), "%s has room for two rounds".formatted(topic));
  }

  /** The most that a cohort's updates take, if all blocks are trained. */
  static long roundBytes(Examination examination) throws NotCheckedException {
    FederationConfig config = examination.config();
    ModelManifest manifest = manifest(examination);
    List<Integer> blocks = IntStream.range(0, manifest.blocks().size()).boxed().toList();
    return config.cohort().size()
        * UpdateSize.most(manifest, blocks, config.encoding(), config.privacy().protection());
  }

  /** That of the model which is published. */
  static ModelManifest manifest(Examination examination) throws NotCheckedException {
    Properties properties = new Properties();
    properties.putAll(examination.kafka().clientProperties());
    try {
      return TopicSnapshot.read(examination.config().topics(), properties).manifest();
    } catch (SubmissionException e) {
      throw new NotCheckedException(e.getMessage(), e);
    }
  }
}
