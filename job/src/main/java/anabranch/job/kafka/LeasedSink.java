// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import org.apache.flink.api.common.eventtime.Watermark;
import org.apache.flink.api.connector.sink2.Committer;
import org.apache.flink.api.connector.sink2.CommitterInitContext;
import org.apache.flink.api.connector.sink2.WriterInitContext;
import org.apache.flink.connector.kafka.sink.KafkaCommittable;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.KafkaWriterState;
import org.apache.flink.connector.kafka.sink.TwoPhaseCommittingStatefulSink;
import org.apache.flink.connector.kafka.sink.internal.KafkaCommitter;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.streaming.api.connector.sink2.CommittableMessage;
import org.apache.flink.streaming.api.connector.sink2.SupportsPostCommitTopology;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connector's sink, which starts only under the job's lease, and without what its writer and
 * committer throw as they are closed.
 *
 * <p>With pooled ids a writer looks once, as it starts, for transactions that a predecessor left
 * open. What it finds open it ends, so it waits until no other job has the federation.
 *
 * <p>Since Flink 2.2 operators are closed after their task has failed, and an exception then ends
 * the TaskManager's process with all its jobs. The writer throws one if more sends have failed
 * since its task did, as they all do once somebody else has used its transactional id.
 */
final class LeasedSink<T>
    implements TwoPhaseCommittingStatefulSink<T, KafkaWriterState, KafkaCommittable>,
        SupportsPostCommitTopology<KafkaCommittable> {

  private static final long serialVersionUID = 1L;

  private static final Logger LOG = LoggerFactory.getLogger(LeasedSink.class);

  private final KafkaSink<T> sink;
  private final GroupLease lease;

  /**
   * @param lease without which no writer starts
   */
  LeasedSink(KafkaSink<T> sink, GroupLease lease) {
    this.sink = sink;
    this.lease = lease;
  }

  @Override
  public PrecommittingStatefulSinkWriter<T, KafkaWriterState, KafkaCommittable> createWriter(
      WriterInitContext context) throws IOException {
    awaitLease(context);
    return new Writer<>(sink.createWriter(context));
  }

  @Override
  public PrecommittingStatefulSinkWriter<T, KafkaWriterState, KafkaCommittable> restoreWriter(
      WriterInitContext context, Collection<KafkaWriterState> recovered) throws IOException {
    awaitLease(context);
    return new Writer<>(sink.restoreWriter(context, recovered));
  }

  private void awaitLease(WriterInitContext context) {
    lease.awaitTakenBy(context.getJobInfo().getJobId().toString());
  }

  @Override
  public Committer<KafkaCommittable> createCommitter(CommitterInitContext context) {
    Committer<KafkaCommittable> committer =
        new TolerantCommitter((KafkaCommitter) sink.createCommitter(context));
    return new Committer<>() {
      @Override
      public void commit(Collection<CommitRequest<KafkaCommittable>> requests)
          throws IOException, InterruptedException {
        committer.commit(requests);
      }

      @Override
      public void close() {
        closeQuietly(committer);
      }
    };
  }

  @Override
  public SimpleVersionedSerializer<KafkaCommittable> getCommittableSerializer() {
    return new CheckedRecords<>(sink.getCommittableSerializer(), "the Kafka transactions");
  }

  @Override
  public SimpleVersionedSerializer<KafkaWriterState> getWriterStateSerializer() {
    return new CheckedRecords<>(sink.getWriterStateSerializer(), "the Kafka transactional ids");
  }

  @Override
  public void addPostCommitTopology(DataStream<CommittableMessage<KafkaCommittable>> committed) {
    sink.addPostCommitTopology(committed);
  }

  /** What was written since the last checkpoint is lost with a failure, whatever a close says. */
  private static void closeQuietly(AutoCloseable closed) {
    try {
      closed.close();
    } catch (Exception e) {
      LOG.warn("{} did not end cleanly", closed.getClass().getSimpleName(), e);
    }
  }

  private record Writer<T>(
      PrecommittingStatefulSinkWriter<T, KafkaWriterState, KafkaCommittable> writer)
      implements PrecommittingStatefulSinkWriter<T, KafkaWriterState, KafkaCommittable> {

    @Override
    public void write(T element, Context context) throws IOException, InterruptedException {
      writer.write(element, context);
    }

    @Override
    public void flush(boolean endOfInput) throws IOException, InterruptedException {
      writer.flush(endOfInput);
    }

    @Override
    public void writeWatermark(Watermark watermark) throws IOException, InterruptedException {
      writer.writeWatermark(watermark);
    }

    @Override
    public Collection<KafkaCommittable> prepareCommit() throws IOException, InterruptedException {
      return writer.prepareCommit();
    }

    @Override
    public List<KafkaWriterState> snapshotState(long checkpointId) throws IOException {
      return writer.snapshotState(checkpointId);
    }

    @Override
    public void close() {
      closeQuietly(writer);
    }
  }
}
