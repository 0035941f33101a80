// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import java.io.IOException;
import java.util.Collection;
import org.apache.flink.api.connector.sink2.Committer;
import org.apache.flink.connector.kafka.sink.KafkaCommittable;
import org.apache.flink.connector.kafka.sink.internal.KafkaCommitter;
import org.apache.flink.connector.kafka.sink.internal.TransactionFinished;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.common.errors.InvalidPidMappingException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Continues when the broker no longer knows the producer of a restored transaction.
 *
 * <p>A restore repeats the commits in its checkpoint. The broker rejects them with {@link
 * InvalidPidMappingException} if the transactional id has expired (FLINK-39072) or got a new
 * producer id when its epoch overflowed (FLINK-40689). The connector then fails the job, which
 * restores the same checkpoint again, forever.
 *
 * <p>In both cases the transaction has already ended, but the error does not say how. Skipping the
 * commit is safe either way: {@link anabranch.udf.version.CommitWatch} detects an aborted
 * transaction and has the same versions published again.
 */
final class TolerantCommitter implements Committer<KafkaCommittable> {

  private static final Logger LOG = LoggerFactory.getLogger(TolerantCommitter.class);

  private final KafkaCommitter committer;

  TolerantCommitter(KafkaCommitter committer) {
    this.committer = committer;
  }

  @Override
  public void commit(Collection<CommitRequest<KafkaCommittable>> requests)
      throws IOException, InterruptedException {
    committer.commit(requests.stream().map(this::tolerant).toList());
  }

  private CommitRequest<KafkaCommittable> tolerant(CommitRequest<KafkaCommittable> request) {
    return new Request(request, committer);
  }

  @Override
  public void close() throws IOException {
    committer.close();
  }

  private record Request(CommitRequest<KafkaCommittable> request, KafkaCommitter committer)
      implements CommitRequest<KafkaCommittable> {

    @Override
    public void signalFailedWithUnknownReason(Throwable failure) {
      if (ExceptionUtils.findThrowable(failure, InvalidPidMappingException.class).isEmpty()) {
        request.signalFailedWithUnknownReason(failure);
        return;
      }
      String id = getCommittable().getTransactionalId();
      LOG.warn(
          "The broker no longer knows the producer of transaction {}. No data is lost: if the"
              + " transaction was aborted, its model versions are published again.",
          id);
      // The writer reuses the id only after this, and reuse aborts whatever is still open under it.
      committer.getBackchannel().send(TransactionFinished.erroneously(id));
      request.signalFailedWithKnownReason(failure);
    }

    @Override
    public KafkaCommittable getCommittable() {
      return request.getCommittable();
    }

    @Override
    public int getNumberOfRetries() {
      return request.getNumberOfRetries();
    }

    @Override
    public void signalFailedWithKnownReason(Throwable failure) {
      request.signalFailedWithKnownReason(failure);
    }

    @Override
    public void retryLater() {
      request.retryLater();
    }

    @Override
    public void updateAndRetryLater(KafkaCommittable committable) {
      request.updateAndRetryLater(committable);
    }

    @Override
    public void signalAlreadyCommitted() {
      request.signalAlreadyCommitted();
    }

    /** The connector logs requests. */
    @Override
    public String toString() {
      return request.toString();
    }
  }
}
