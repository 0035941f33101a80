// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import anabranch.udf.message.OutputRecord;
import java.time.Duration;
import java.util.Properties;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;

/**
 * The job's one sink for all topics: one Kafka transaction a checkpoint.
 *
 * <p>Transactional ids are pooled. The connector's default takes a new id at every checkpoint, and
 * the broker keeps each for a week: with two rounds a second that is a gigabyte of its heap. The
 * prefix depends on the federation alone, so a job that starts again finds and ends what its
 * predecessor left open; otherwise readers would wait for the transaction's timeout.
 */
public final class PublishSink {

  private static final String TIMEOUT = "transaction.timeout.ms";

  /** The longest that an untouched broker allows. */
  private static final Duration LONGEST_TIMEOUT = Duration.ofMinutes(15);

  /** What may wait in a producer to be sent, in bytes. */
  public static final long BUFFER_BYTES = 64L << 20;

  /**
   * What a request may carry. With Kafka's mebibyte a request takes one full segment, and the
   * broker answers one request of a connection after the other; a new version of a large model then
   * waits for as many answers as it has segments.
   */
  private static final int REQUEST_BYTES = 8 << 20;

  /**
   * Compressed deltas share a batch, which costs the broker one request and one sync. It is as
   * large as a site's smallest fetch, so a cut connection loses no more.
   */
  private static final int BATCH_BYTES = 128 << 10;

  /**
   * How long a record waits for others to fill its batch. It delays nothing: readers see a record
   * after the checkpoint, which sends all that waits.
   */
  private static final Duration LINGER = Duration.ofSeconds(1);

  private PublishSink() {}

  /**
   * After how long a broker ends a transaction that the job has left open. What is in it is
   * published again, so a shorter time costs traffic and no versions.
   *
   * @param clientProperties what any Kafka client needs to connect, and maybe this time
   */
  public static Duration transactionTimeout(Properties clientProperties) {
    String configured = clientProperties.getProperty(TIMEOUT);
    return configured == null
        ? LONGEST_TIMEOUT
        : Duration.ofMillis(Long.parseLong(configured.strip()));
  }

  /**
   * @param clientProperties what any Kafka client needs to connect
   */
  public static Sink<OutputRecord> of(Topics topics, Properties clientProperties) {
    return new LeasedSink<>(
        KafkaSink.<OutputRecord>builder()
            .setProperty("max.request.size", Integer.toString(REQUEST_BYTES))
            .setProperty("batch.size", Integer.toString(BATCH_BYTES))
            .setProperty("linger.ms", Long.toString(LINGER.toMillis()))
            .setProperty("buffer.memory", Long.toString(BUFFER_BYTES))
            // Left to the operating system. With Kafka's 128 KiB, a segment takes several writes.
            .setProperty("send.buffer.bytes", "-1")
            .setKafkaProducerConfig(clientProperties)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionNamingStrategy(TransactionNamingStrategy.POOLING)
            .setTransactionalIdPrefix(topics.transactionalIdPrefix())
            .setProperty(TIMEOUT, Long.toString(transactionTimeout(clientProperties).toMillis()))
            .setRecordSerializer(new PublicationRecords(topics))
            .build(),
        new GroupLease(topics, clientProperties));
  }
}
