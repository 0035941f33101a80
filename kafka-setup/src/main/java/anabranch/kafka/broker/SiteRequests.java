// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import anabranch.protocol.Topic;
import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.StreamSupport;
import kafka.network.RequestChannel;
import kafka.server.BrokerServer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.Record;
import org.apache.kafka.common.record.Records;
import org.apache.kafka.common.requests.ProduceRequest;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import scala.reflect.ClassTag;

/**
 * Counts and screens what the logins of invitations write.
 *
 * <p>Kafka decompresses a batch before it checks the size, on the heap that it shares with the job,
 * and it has no setting or plug-in that sees a batch first. This class therefore replaces the queue
 * between the broker's network threads and its handlers. It empties a refused batch, which the
 * broker then answers with {@code INVALID_RECORD}.
 */
final class SiteRequests extends ArrayBlockingQueue<Object> implements AutoCloseable {

  /** Of the user of an invitation: FEDERATION.NAME.RANDOM. The operator's name has no dot. */
  private static final char USER_SEPARATOR = '.';

  /** Only a broker with this setting has such logins. */
  static final String LOGIN_SETTING = "listener.name.local.scram-sha-512.sasl.jaas.config";

  /** Compaction keeps one record of every key, so only a login's own name bounds itself. */
  static final int MAX_FOREIGN_BYTES = 1 << 20;

  /** Kafka's default for a batch, which this broker raises. */
  private static final int MAX_RECORD_BYTES = (1 << 20) + Records.LOG_OVERHEAD;

  /** Of all compressed batches in one request. */
  private static final int MAX_EXPANDED_BYTES = 16 << 20;

  private static final Logger LOG = LoggerFactory.getLogger(SiteRequests.class);

  private final BrokerServer broker;
  private final Path directory;
  private final UpdateAllowance updates;
  private final Map<String, LoginTraffic> traffic;
  private final CountDownLatch closed = new CountDownLatch(1);
  private Map<String, LoginTraffic> stored = Map.of();

  private SiteRequests(BrokerServer broker, Path directory) throws IOException {
    super(broker.config().queuedMaxRequests());
    this.broker = broker;
    this.directory = directory;
    this.updates = new UpdateAllowance(broker);
    this.traffic = new ConcurrentHashMap<>(LoginTraffic.read(directory));
  }

  static SiteRequests install(BrokerServer broker, Path directory)
      throws IOException, ReflectiveOperationException {
    RequestChannel channel = broker.socketServer().dataPlaneRequestChannel();
    Field queue = RequestChannel.class.getDeclaredField("requestQueue");
    queue.setAccessible(true);
    ArrayBlockingQueue<?> replaced = (ArrayBlockingQueue<?>) queue.get(channel);
    SiteRequests requests = new SiteRequests(broker, directory);
    queue.set(channel, requests);
    Thread thread = new Thread(() -> requests.run(replaced), "login-traffic");
    thread.setDaemon(true);
    thread.start();
    return requests;
  }

  private void run(ArrayBlockingQueue<?> replaced) {
    try {
      do {
        // A network thread may have been using the old queue while it was replaced.
        for (Object request = replaced.poll(); request != null; request = replaced.poll()) {
          put(request);
        }
        store();
      } while (!closed.await(1, TimeUnit.SECONDS));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void put(Object queued) throws InterruptedException {
    if (queued instanceof RequestChannel.Request request
        && request.context().principal().getName().indexOf(USER_SEPARATOR) >= 0
        && request.header().apiKey() == ApiKeys.PRODUCE) {
      ProduceRequest produce = request.body(ClassTag.apply(ProduceRequest.class));
      int room = MAX_EXPANDED_BYTES;
      for (TopicProduceData topic : produce.data().topicData()) {
        // Newer clients identify a topic only by its id.
        String name = broker.metadataCache().getTopicName(topic.topicId()).orElse(topic.name());
        for (PartitionProduceData partition : topic.partitionData()) {
          room -= screen(request.context().principal().getName(), name, partition, room);
        }
      }
    }
    super.put(queued);
  }

  /** Returns how much of the request's room for decompression it has used. */
  private int screen(String user, String topic, PartitionProduceData partition, int room) {
    if (!(partition.records() instanceof MemoryRecords sent)) {
      return 0;
    }
    int limit = Math.max(0, Math.min(room, MAX_RECORD_BYTES));
    MemoryRecords records = CompressedBatches.expand(sent, limit).orElse(null);
    int size = (records == null ? sent : records).sizeInBytes();
    long foreign =
        records == null || isOversized(topic, records) ? -1 : foreignBytes(user, topic, records);
    traffic.compute(
        user,
        (unused, known) -> {
          LoginTraffic before = known == null ? LoginTraffic.NONE : known;
          if (foreign >= 0
              && before.foreign() + foreign <= MAX_FOREIGN_BYTES
              && updates.take(user, topic, size)) {
            partition.setRecords(records);
            return before.plus(new LoginTraffic(size, foreign, 0));
          }
          if (before.refused() == 0) {
            LOG.warn(
                "Refusing records of the login {}: they are malformed or too large, or it has"
                    + " written too many updates or check-ins, or check-ins under other names. See"
                    + " 'clients list --logins'",
                user);
          }
          partition.setRecords(MemoryRecords.EMPTY);
          return before.plus(new LoginTraffic(size, 0, size));
        });
    return records == sent ? 0 : records == null ? limit : size;
  }

  /** Only several updates together may exceed the size of a record. Malformed ones may not. */
  private static boolean isOversized(String topic, MemoryRecords records) {
    if (records.sizeInBytes() <= MAX_RECORD_BYTES) {
      return false;
    }
    try {
      return !topic.endsWith("." + Topic.UPDATES.suffix())
          || StreamSupport.stream(records.records().spliterator(), false)
              .anyMatch(record -> record.sizeInBytes() > MAX_RECORD_BYTES);
    } catch (KafkaException | IllegalArgumentException e) {
      return true;
    }
  }

  /** Returns -1 for malformed records. A user is FEDERATION.NAME.RANDOM. */
  private static long foreignBytes(String user, String topic, MemoryRecords records) {
    String name = user.replaceFirst("^[^.]*\\.(.+)\\.[^.]*$", "$1");
    ByteBuffer own = StandardCharsets.UTF_8.encode(name);
    try {
      if (topic.endsWith("." + Topic.CLIENTS.suffix())) {
        for (Record record : records.records()) {
          if (!own.equals(record.key())) {
            return records.sizeInBytes();
          }
        }
      }
      return 0;
    } catch (KafkaException | IllegalArgumentException e) {
      return -1;
    }
  }

  private synchronized void store() {
    Map<String, LoginTraffic> now = Map.copyOf(traffic);
    try {
      if (!now.equals(stored)) {
        stored = now;
        LoginTraffic.write(directory, now);
      }
    } catch (IOException e) {
      LOG.warn("Cannot store the bytes per login in {}: {}", directory, e.toString());
    }
  }

  @Override
  public void close() {
    closed.countDown();
    store();
  }
}
