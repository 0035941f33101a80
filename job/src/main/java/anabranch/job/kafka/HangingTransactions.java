// SPDX-License-Identifier: Apache-2.0
package anabranch.job.kafka;

import anabranch.protocol.Topics;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TransactionListing;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthorizationException;

/**
 * Transactions whose end marker a partition has lost. Their coordinator considers them complete, so
 * no timeout ends them, and readers of committed records never get past them.
 */
record HangingTransactions(Admin admin, Topics topics) {

  private static final Set<TransactionState> ENDED =
      Set.of(
          TransactionState.EMPTY,
          TransactionState.COMPLETE_COMMIT,
          TransactionState.COMPLETE_ABORT);

  /** What was found before the given offsets. */
  enum Finding {
    NONE,
    /** Transactions that may still end by themselves. */
    OPEN,
    ABORTED
  }

  /** The job lacks the permission to abort a transaction of its own. */
  static final class NotPermittedException extends IllegalStateException {
    private static final long serialVersionUID = 1L;

    NotPermittedException(TopicPartition partition, long offset) {
      super(
          ("the topics are behind the job's state: a broker has lost the end of a transaction, and"
                  + " nobody can read past it. Have a Kafka administrator run 'kafka-transactions.sh"
                  + " --bootstrap-server BROKER abort --topic %s --partition %d --start-offset %d'."
                  + " Then submit the job from its newest checkpoint")
              .formatted(partition.topic(), partition.partition(), offset));
    }
  }

  /**
   * Aborts those that began before these offsets.
   *
   * @throws NotPermittedException if one of the job's remains
   */
  Finding abortBefore(Map<TopicPartition, Long> ends)
      throws ExecutionException, InterruptedException {
    Map<TopicPartition, OffsetSpec> latest = new HashMap<>();
    ends.keySet().forEach(partition -> latest.put(partition, OffsetSpec.latest()));
    Set<TopicPartition> blocked = new HashSet<>();
    admin
        .listOffsets(latest, new ListOffsetsOptions(IsolationLevel.READ_COMMITTED))
        .all()
        .get()
        .forEach(
            (partition, stable) -> {
              if (stable.offset() < ends.get(partition)) {
                blocked.add(partition);
              }
            });
    if (blocked.isEmpty()) {
      return Finding.NONE;
    }
    // In this order: a transaction that was not running here and is open below cannot end.
    Collection<TransactionListing> known = admin.listTransactions().all().get();
    List<String> running =
        known.stream()
            .filter(each -> !ENDED.contains(each.state()))
            .map(TransactionListing::transactionalId)
            .toList();
    admin
        .describeTransactions(running)
        .all()
        .get()
        .values()
        .forEach(each -> blocked.removeAll(each.topicPartitions()));
    Set<Long> own =
        known.stream()
            .filter(each -> each.transactionalId().startsWith(topics.jobTransactions()))
            .map(TransactionListing::producerId)
            .collect(Collectors.toSet());
    boolean aborted = false;
    for (TopicPartition partition : blocked) {
      for (ProducerState producer : producers(partition)) {
        long start = producer.currentTransactionStartOffset().orElse(Long.MAX_VALUE);
        if (start < ends.get(partition)) {
          aborted |= abort(partition, producer, own.contains(producer.producerId()));
        }
      }
    }
    return aborted ? Finding.ABORTED : Finding.OPEN;
  }

  /** None for a topic that the job may only write: nothing in a round depends on those. */
  private List<ProducerState> producers(TopicPartition partition)
      throws ExecutionException, InterruptedException {
    try {
      return admin
          .describeProducers(List.of(partition))
          .partitionResult(partition)
          .get()
          .activeProducers();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof AuthorizationException) {
        return List.of();
      }
      throw e;
    }
  }

  private boolean abort(TopicPartition partition, ProducerState producer, boolean own)
      throws ExecutionException, InterruptedException {
    try {
      admin
          .abortTransaction(
              new AbortTransactionSpec(
                  partition,
                  producer.producerId(),
                  (short) producer.producerEpoch(),
                  Math.max(0, producer.coordinatorEpoch().orElse(0))))
          .all()
          .get();
      return true;
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof AuthorizationException)) {
        throw e;
      }
      if (own) {
        throw new NotPermittedException(
            partition, producer.currentTransactionStartOffset().orElseThrow());
      }
      // Another user's transaction is not listed to the job, and may be running.
      return false;
    }
  }
}
