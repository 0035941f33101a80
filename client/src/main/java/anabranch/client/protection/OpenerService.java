// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.client.topic.AccessRefusal;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.ConnectionWatch;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.ModelIncompleteException;
import anabranch.client.topic.ProducerActivity;
import anabranch.client.topic.Uploader;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.privacy.OpenerKey;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;

/**
 * An opener that follows a federation's plans, with the rights of a client.
 *
 * @param log is told of every answer, refusal and trouble
 */
public record OpenerService(
    Opener opener, KafkaConnection connection, Topics topics, Consumer<String> log)
    implements Runnable {

  private static final Duration POLL = Duration.ofMillis(500);
  private static final Duration PAUSE = Duration.ofSeconds(2);

  /**
   * Answers until it is interrupted; while the cluster is away it tries again.
   *
   * @throws KafkaException if the cluster does not let it in
   * @throws UnreadableRecordException if the job writes records that this release cannot read
   */
  @Override
  public void run() {
    ProducerActivity activity = new ProducerActivity(Uploader.PATIENCE);
    try {
      AtomicBoolean admitted = new AtomicBoolean();
      while (true) {
        try {
          follow(activity, admitted);
        } catch (InterruptException e) {
          throw e;
        } catch (KafkaException | ModelIncompleteException e) {
          Optional<KafkaException> refusal = AccessRefusal.of(e, connection);
          Optional<KafkaException> outage =
              AccessRefusal.tokenOutage(e, connection, admitted.getAndSet(false));
          if (refusal.isPresent() && outage.isEmpty()) {
            throw refusal.get();
          }
          log.accept("retrying: " + outage.map(Throwable::getMessage).orElse(e.getMessage()));
          Thread.sleep(PAUSE.toMillis());
        }
      }
    } catch (InterruptedException | InterruptException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns after a lost connection, so that new clients take over. */
  private void follow(ProducerActivity activity, AtomicBoolean admitted)
      throws InterruptedException {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics);
        ModelCache model = new ModelCache(connection, topics);
        Uploader uploader = new Uploader(connection, activity)) {
      try {
        ConnectionWatch connections = null;
        while (connections == null || !connections.hasLostConnection()) {
          List<Announcement> news = plans.poll(POLL);
          connections = connections == null ? plans.watchConnections() : connections;
          admitted.set(true);
          if (!news.isEmpty() && !news.get(news.size() - 1).opening().isEmpty()) {
            answer(news.get(news.size() - 1), model, uploader);
          }
        }
      } catch (InterruptException e) {
        // It leaves the thread interrupted, and nothing can be closed cleanly so.
        Thread.interrupted();
        throw new InterruptedException(e.getMessage());
      }
    }
  }

  private void answer(Announcement asking, ModelCache model, Uploader uploader) {
    byte[] recordKey = OpenerKey.RECORD_KEY.getBytes(StandardCharsets.US_ASCII);
    try {
      for (byte[] part : opener.answer(asking, model.manifest(asking))) {
        uploader.send(new ProducerRecord<>(topics.updates(), recordKey, part));
      }
      uploader.flush();
      log.accept(
          "round %d: answered for %d clients"
              .formatted(asking.plan().round(), asking.opening().size()));
    } catch (Refused | IllegalArgumentException e) {
      log.accept("announcement %d is refused: %s".formatted(asking.sequence(), e.getMessage()));
    }
  }
}
