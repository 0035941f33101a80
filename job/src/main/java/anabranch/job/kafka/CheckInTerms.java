// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.udf.round.FederationPolicy;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.serialization.StringSerializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What a site has to know before its first check-in. It is a record on {@code <f>.receipts},
 * because the job announces nothing until a site has checked in. It also names the block schedule,
 * by which the Python package divides the model that it publishes.
 */
@Internal
public final class CheckInTerms {
  private static final Logger LOG = LoggerFactory.getLogger(CheckInTerms.class);

  /** No client id contains a slash, so clients of every release ignore the record. */
  private static final String KEY = "/check-in";

  private static final long PATIENCE_MILLIS = 30_000;

  private CheckInTerms() {}

  /** A failure is only logged: without the record, sites count their samples first. */
  public static void publish(FederationPolicy policy, Properties client) {
    Properties settings = new Properties();
    settings.putAll(client);
    settings.put(ProducerConfig.MAX_BLOCK_MS_CONFIG, Long.toString(PATIENCE_MILLIS));
    settings.put(ProducerConfig.ENABLE_IDEMPOTENCE_CONFIG, "false");
    String topic = new Topics(policy.federation()).receipts();
    String terms =
        "{\"countNeededBy\":\"%s\",\"schedule\":\"%s\"}"
            .formatted(policy.needsEarlyCount().orElse(""), policy.schedule().order().keyword());
    KafkaProducer<String, String> producer =
        new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    try {
      producer
          .send(new ProducerRecord<>(topic, KEY, terms))
          .get(PATIENCE_MILLIS, TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException | KafkaException e) {
      LOG.warn("cannot tell sites on {} when to count their samples: {}", topic, e.toString());
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    } finally {
      producer.close(Duration.ZERO);
    }
  }
}
