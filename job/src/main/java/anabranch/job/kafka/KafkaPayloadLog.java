// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.OutputRecord;
import anabranch.udf.message.RecordId;
import anabranch.udf.payload.PayloadLog;
import anabranch.udf.payload.RecentPayloads;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.privacy.UpdateReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.BiConsumer;

/**
 * Kafka's log, read again where memory has forgotten. What a job's subtasks in one process remember
 * is shared, and so is the reader: neighbouring segments belong to different subtasks and lie in
 * neighbouring records.
 */
public final class KafkaPayloadLog implements PayloadLog {

  private static final long serialVersionUID = 1L;

  /** What is remembered takes this share of the heap at most. */
  public static final double HEAP_SHARE = 0.125;

  /** By federation, brokers and model: one job has a federation at a time. */
  private static final Map<List<Object>, Shared> SHARED = new HashMap<>();

  private final String federation;
  private final Properties clientProperties;
  private final ModelManifest manifest;
  private final UpdateReader.Source updates;

  /**
   * @param clientProperties what any Kafka client needs to connect
   * @param manifest of the model
   * @param updates how they are protected
   */
  public KafkaPayloadLog(
      Topics topics,
      Properties clientProperties,
      ModelManifest manifest,
      UpdateReader.Source updates) {
    this.updates = updates;
    this.federation = topics.federation();
    this.clientProperties = clientProperties;
    this.manifest = manifest;
  }

  @Override
  public Access open() {
    List<Object> key = List.of(federation, clientProperties, manifest, updates);
    synchronized (SHARED) {
      Shared shared = SHARED.computeIfAbsent(key, absent -> new Shared());
      shared.users++;
      return new Handle(key, shared);
    }
  }

  private final class Shared {
    private final RecentPayloads recent =
        new RecentPayloads((long) (HEAP_SHARE * Runtime.getRuntime().maxMemory()));
    private final LogReader reader =
        new LogReader(new Topics(federation), clientProperties, updates.open(manifest), recent);
    private final LogWriter writer = new LogWriter(new Topics(federation), clientProperties);
    private int users;
  }

  private static final class Handle implements Access {
    private final List<Object> key;
    private final Shared shared;
    private boolean closed;

    Handle(List<Object> key, Shared shared) {
      this.key = key;
      this.shared = shared;
    }

    @Override
    public void serve(int segment) {
      shared.recent.serve(segment);
    }

    @Override
    public void remember(RecordId id, int size, List<SegmentUpdate> segments) {
      shared.recent.remember(id, size, segments);
    }

    @Override
    public SegmentPayload recall(RecordId id, int segment) {
      return shared.recent.recall(id, segment);
    }

    @Override
    public void release(RecordId id, int segment) {
      shared.recent.release(id, segment);
    }

    @Override
    public void read(RecordId id, int segment, BiConsumer<SegmentPayload, Throwable> answer) {
      shared.reader.read(id, segment, answer);
    }

    @Override
    public void append(OutputRecord record) {
      shared.writer.write(record);
    }

    @Override
    public void close() {
      synchronized (SHARED) {
        if (closed) {
          return;
        }
        closed = true;
        shared.users--;
        if (shared.users > 0) {
          return;
        }
        SHARED.remove(key);
      }
      try (shared.writer) {
        shared.reader.close();
      }
    }
  }
}
