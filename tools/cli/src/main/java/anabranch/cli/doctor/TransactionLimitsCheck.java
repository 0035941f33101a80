// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.job.kafka.PublishSink;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.common.internals.Topic;

/**
 * Whether the brokers' settings allow the job's transactions. A lower {@code
 * transaction.max.timeout.ms} than the job's timeout fails the job as it starts; internal topics
 * that want more copies than there are brokers are never made, and then neither transactions nor
 * consumer groups work; with one copy of them a lost disk loses the outcome of transactions.
 */
final class TransactionLimitsCheck implements Check {

  private static final String TIMEOUT = "transaction.max.timeout.ms";
  private static final String COPIES = "transaction.state.log.replication.factor";
  private static final String IN_STEP = "transaction.state.log.min.isr";
  private static final String OFFSETS_COPIES = "offsets.topic.replication.factor";
  private static final int SAFE = 3;

  @Override
  public String name() {
    return "transaction limits";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    KafkaProbe kafka = examination.kafka();
    int brokers = kafka.brokers().brokers().size();
    // A topic that is there has the copies that it has: the trial shows whether they are enough.
    Set<String> there =
        KafkaProbe.await(
            kafka.admin().listTopics(new ListTopicsOptions().listInternal(true)).names(),
            "listing internal topics");
    Problems problems = new Problems();
    for (Map.Entry<Integer, Config> broker : kafka.settings().entrySet()) {
      String name = "broker " + broker.getKey();
      examineTimeout(name, broker.getValue(), timeout(examination), problems);
      if (!there.contains(Topic.TRANSACTION_STATE_TOPIC_NAME)) {
        examineCopies(name, broker.getValue(), COPIES, brokers, problems);
        examineInStep(name, broker.getValue(), brokers, problems);
      }
      if (!there.contains(Topic.GROUP_METADATA_TOPIC_NAME)) {
        examineCopies(name, broker.getValue(), OFFSETS_COPIES, brokers, problems);
      }
    }
    return problems.orOk(
        name(),
        "%s allows the job's %d ms, and internal topics can be created"
            .formatted(TIMEOUT, timeout(examination)));
  }

  private static long timeout(Examination examination) {
    return PublishSink.transactionTimeout(examination.config().kafka().clientProperties())
        .toMillis();
  }

  private static void examineTimeout(String broker, Config settings, long needed, Problems problems)
      throws NotCheckedException {
    long longest = KafkaProbe.number(settings, TIMEOUT);
    if (longest < needed) {
      problems.failed(
          "%s: %s is %d, but the job's transaction timeout is %d"
              .formatted(broker, TIMEOUT, longest, needed),
          "set %s=%d on every broker, or transaction.timeout.ms=%d under kafka.properties"
              .formatted(TIMEOUT, needed, longest));
    }
  }

  private static void examineCopies(
      String broker, Config settings, String key, int brokers, Problems problems)
      throws NotCheckedException {
    long copies = KafkaProbe.number(settings, key);
    if (copies > brokers) {
      problems.failed(
          "%s: %s is %d, the number of brokers is %d".formatted(broker, key, copies, brokers),
          "start more brokers or lower %s".formatted(key));
    } else if (copies < SAFE && brokers >= SAFE) {
      problems.warning(
          "%s: %s is %d: a disk failure can lose this data".formatted(broker, key, copies),
          "set %s=%d before the internal topics are created".formatted(key, SAFE));
    }
  }

  private static void examineInStep(String broker, Config settings, int brokers, Problems problems)
      throws NotCheckedException {
    long copies = Math.min(brokers, KafkaProbe.number(settings, COPIES));
    long inStep = KafkaProbe.number(settings, IN_STEP);
    if (inStep > copies) {
      problems.failed(
          "%s: %s is %d, but only %d replicas are possible"
              .formatted(broker, IN_STEP, inStep, copies),
          "lower %s, or start more brokers".formatted(IN_STEP));
    }
  }
}
