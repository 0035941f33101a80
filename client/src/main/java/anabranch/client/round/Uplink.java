// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.link.BandwidthLimiter;
import anabranch.client.link.StoredRecord;
import anabranch.client.state.EncodedParts;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ProducerActivity;
import anabranch.client.topic.ProducerActivity.NoAnswerException;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.signature.RecordSignature;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What a participant writes: check-ins and updates, under the key of its id. A line that is away is
 * the producer's matter: it holds a few parts and tries until they are through, and the broker
 * drops what comes twice. What is acknowledged is not sent again.
 */
final class Uplink implements UpdateSender, AutoCloseable {

  private record SentPart(Future<?> acknowledgement, int bytes) {}

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);
  private static final Duration PATIENCE_AT_CLOSE = Duration.ofSeconds(2);
  private static final Duration PATIENCE = Duration.ofSeconds(20);

  /** How long to send until it is time to see what was announced. */
  private static final Duration TURN = Duration.ofSeconds(1);

  private final KafkaConnection connection;
  private final Transfers transfers;
  private final BandwidthLimiter line;
  private final Topics topics;
  private final byte[] key;
  private final ClientKey signer;

  private volatile KafkaProducer<byte[], byte[]> producer;

  /** Of the newest record that was signed. */
  private long number;

  /** The check-in that is not acknowledged, null when there is none. */
  private Future<?> checkingIn;

  /** The update that was sent last. */
  private EncodedParts sending;

  /** The parts of it that the producer has, oldest first. */
  private final Map<Integer, SentPart> underWay = new LinkedHashMap<>();

  private final ProducerActivity activity = new ProducerActivity(PATIENCE);

  /** The latest report of a transfer, or null. */
  private Future<?> reporting;

  /** Bytes of the parts that were acknowledged, and their number. */
  private long acknowledgedBytes;

  private int acknowledgedParts;

  Uplink(ParticipantSettings settings, BandwidthLimiter line, Transfers transfers) {
    this.line = line;
    this.transfers = transfers;
    this.connection = settings.connection();
    this.producer = connection.openUploadProducer();
    this.topics = settings.topics();
    this.key = settings.clientId().getBytes(StandardCharsets.UTF_8);
    this.signer = settings.key();
  }

  /** The number with which the newest record was signed, or 0. */
  synchronized long number() {
    return number;
  }

  /** Whatever is signed from now on has a greater number. */
  synchronized void exceed(long earlier) {
    number = Math.max(number, earlier);
  }

  /** The time, since that grows through restarts of a client that remembers nothing. */
  private synchronized long nextNumber() {
    number = Math.max(System.currentTimeMillis(), number + 1);
    return number;
  }

  /**
   * Returns when the cluster has acknowledged the check-in.
   *
   * @throws KafkaException if it did not; calling again waits on, or sends it again if it has to be
   */
  void send(ClientCheckIn checkIn) throws InterruptedException {
    if (checkingIn == null) {
      checkingIn = handOver(topics.clients(), Records.encode(checkIn));
      if (underWay.isEmpty()) {
        activity.reset();
      }
    }
    try {
      while (!isAcknowledged(checkingIn, TURN.toNanos())) {
        requireProgress();
      }
      checkingIn = null;
    } catch (NoAnswerException e) {
      throw e;
    } catch (KafkaException e) {
      checkingIn = null;
      throw e;
    }
  }

  /** Sends a check-in without waiting for it, unless the previous one is still under way. */
  void report(ClientCheckIn checkIn) {
    try {
      if (reporting == null || reporting.isDone()) {
        reporting = handOver(topics.clients(), Records.encode(checkIn));
      }
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    }
  }

  /** Between two signs of life. A connection can die unnoticed, as when the server loses power. */
  void replaceIfStalled() {
    if (reporting == null || reporting.isDone()) {
      activity.reset();
      return;
    }
    try {
      requireProgress();
    } catch (NoAnswerException e) {
      if (e.isStalled()) {
        reporting = null;
        activity.reset();
      }
    }
  }

  @Override
  public void skip(ClientSkip skip) throws InterruptedException {
    // The producer keeps trying, so there is no need to hand the record over again on a slow link.
    isAcknowledged(handOver(topics.updates(), Records.encode(skip)), TURN.toNanos());
  }

  @Override
  public boolean send(EncodedParts parts) throws InterruptedException {
    if (parts != sending) {
      sending = parts;
      underWay.clear();
      acknowledgedParts =
          (int) IntStream.range(0, parts.count()).filter(parts::isAcknowledged).count();
      // The sizes of the parts that an earlier process sent are not at hand.
      acknowledgedBytes = parts.bytes() * acknowledgedParts / parts.count();
    }
    transfers.uploading();
    long end = System.nanoTime() + TURN.toNanos();
    for (int part = 0; part < parts.count(); part++) {
      if (parts.isAcknowledged(part) || underWay.containsKey(part)) {
        continue;
      }
      if (!hasRoom(end) || end - System.nanoTime() < 0) {
        return false;
      }
      byte[] value = parts.part(part);
      SentPart sent = new SentPart(handOver(topics.updates(), value), value.length);
      if (underWay.isEmpty()) {
        activity.reset();
      }
      underWay.put(part, sent);
    }
    while (!underWay.isEmpty()) {
      if (!takeOldest(end)) {
        return false;
      }
    }
    transfers.uploaded();
    return true;
  }

  /** Takes all acknowledgements that are there, and waits for one if it must. */
  private boolean hasRoom(long end) throws InterruptedException {
    while (!underWay.isEmpty()) {
      boolean full = underWay.size() >= activity.window();
      if (!full && !underWay.values().iterator().next().acknowledgement().isDone()) {
        return true;
      }
      if (!takeOldest(end)) {
        return false;
      }
    }
    return true;
  }

  /**
   * Takes the acknowledgement of the oldest part that is under way.
   *
   * @return whether it has come by then
   * @throws KafkaException if the part was not taken, or nothing was for long
   */
  private boolean takeOldest(long end) throws InterruptedException {
    Map.Entry<Integer, SentPart> oldest = underWay.entrySet().iterator().next();
    int part = oldest.getKey();
    boolean isTaken;
    try {
      isTaken = isAcknowledged(oldest.getValue().acknowledgement(), end - System.nanoTime());
    } catch (KafkaException e) {
      underWay.remove(part);
      throw e;
    }
    if (isTaken) {
      int bytes = underWay.remove(part).bytes();
      sending.acknowledge(part);
      activity.acknowledged();
      acknowledgedBytes += bytes;
      boolean isLast = ++acknowledgedParts == sending.count();
      transfers.advanced(bytes, isLast ? 0 : Math.max(0, sending.bytes() - acknowledgedBytes));
    } else {
      requireProgress();
    }
    return isTaken;
  }

  /** Throws if the connection has failed or is dead, and replaces a dead one. */
  private void requireProgress() {
    try {
      activity.requireProgress(producer);
    } catch (NoAnswerException e) {
      if (e.isStalled()) {
        producer.close(Duration.ZERO);
        producer = connection.openUploadProducer();
        underWay.clear();
        checkingIn = null;
      }
      throw e;
    }
  }

  /** A record is sent when the last of its bytes has left. */
  private Future<?> handOver(String topic, byte[] value) throws InterruptedException {
    ProducerRecord<byte[], byte[]> record = new ProducerRecord<>(topic, key, value);
    long headers = 0;
    if (signer != null) {
      byte[] signature = signer.sign(topic, key, nextNumber(), value);
      record.headers().add(RecordSignature.HEADER, signature);
      headers = StoredRecord.header(RecordSignature.HEADER, signature.length);
    }
    line.carry(StoredRecord.bytes(key.length, value.length, headers));
    return producer.send(record);
  }

  /** Waits briefly for the check-in to be sent, and clears any interrupt that comes meanwhile. */
  void sendLast(ClientCheckIn checkIn) {
    // The producer's own send may wait long for a cluster that is away, so it gets its own thread.
    Thread farewell =
        new Thread(
            () -> {
              try {
                isAcknowledged(
                    handOver(topics.clients(), Records.encode(checkIn)),
                    PATIENCE_AT_CLOSE.toNanos());
              } catch (KafkaException | InterruptedException e) {
                LOG.debug("cannot tell the job that this client is leaving", e);
              }
            },
            Thread.currentThread().getName() + "-farewell");
    farewell.setDaemon(true);
    farewell.start();
    long end = System.nanoTime() + PATIENCE_AT_CLOSE.toNanos();
    while (farewell.isAlive() && end - System.nanoTime() > 0) {
      try {
        TimeUnit.NANOSECONDS.timedJoin(farewell, end - System.nanoTime());
      } catch (InterruptedException e) {
        // Only closing interrupts, and the participant has a flag for that. Returning now would
        // close the producer before it has the record.
        LOG.debug("closed while telling the job that this client is leaving");
      }
    }
  }

  /**
   * @throws KafkaException if the cluster has not taken the record
   */
  private static boolean isAcknowledged(Future<?> record, long patienceNanos)
      throws InterruptedException {
    try {
      record.get(patienceNanos, TimeUnit.NANOSECONDS);
      return true;
    } catch (TimeoutException e) {
      return false;
    } catch (ExecutionException e) {
      if (e.getCause() instanceof KafkaException cause) {
        throw cause;
      }
      throw new KafkaException(e.getCause());
    }
  }

  @Override
  public void close() {
    producer.close(PATIENCE_AT_CLOSE);
  }
}
