// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.client.link.StoredRecord;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import java.util.Map;
import org.apache.kafka.clients.admin.Config;

/**
 * Whether the largest record of the protocol passes. Kafka's own limits are above it; a cluster
 * with lower ones takes small models and refuses the first large segment, in the middle of a round.
 */
final class RecordSizeCheck implements Check {

  private static final String TOPIC_LIMIT = "max.message.bytes";
  private static final String BROKER_LIMIT = "message.max.bytes";
  private static final String CLIENT_LIMIT = "max.request.size";
  private static final int LONGEST_KEY = 128;

  /** A record of the greatest size with its key, alone in its batch. */
  static final long NEEDED = StoredRecord.bytes(LONGEST_KEY, Records.MAX_BYTES);

  @Override
  public String name() {
    return "record size";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    Problems problems = new Problems();
    Object client = examination.kafka().clientProperties().get(CLIENT_LIMIT);
    if (client != null) {
      compare("kafka.properties", CLIENT_LIMIT, Long.parseLong(client.toString()), problems);
    }
    Map<String, Config> topics =
        examination.kafka().topicSettings(examination.kafka().descriptions().keySet());
    for (Map.Entry<String, Config> topic : topics.entrySet()) {
      long limit = KafkaProbe.number(topic.getValue(), TOPIC_LIMIT);
      compare(topic.getKey(), TOPIC_LIMIT, limit, problems);
    }
    if (topics.size() < examination.kafka().table().size()) {
      for (Map.Entry<Integer, Config> broker : examination.kafka().settings().entrySet()) {
        long limit = KafkaProbe.number(broker.getValue(), BROKER_LIMIT);
        compare("broker " + broker.getKey(), BROKER_LIMIT, limit, problems);
      }
    }
    String untried = "";
    Topics names = examination.config().topics();
    try {
      if (topics.containsKey(names.updates())
          && CompressionTrial.acceptsExcess(examination.kafka(), names.updates(), names.doctor())) {
        problems.warning(
            "the brokers accept a compressed batch that exceeds %s once decompressed, so a client can fill the job's heap"
                .formatted(TOPIC_LIMIT),
            "they refuse or ignore compression.type=uncompressed: admit only sites that you trust, see docs/topics.md");
      }
    } catch (NotCheckedException e) {
      untried = "; compressed batches were not tried: " + e.getMessage();
    }
    return problems.orOk(
        name(), "records of %,d bytes fit all limits%s".formatted(Records.MAX_BYTES, untried));
  }

  private static void compare(String where, String key, long limit, Problems problems) {
    if (limit < NEEDED) {
      problems.failed(
          "%s: %s is %d, a record takes up to %d".formatted(where, key, limit, NEEDED),
          "raise it to %d or more, or remove the setting; Kafka's default is large enough"
              .formatted(NEEDED));
    }
  }
}
