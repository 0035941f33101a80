// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.local.LocalFederation;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.TransactionListing;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Somebody on a broker without access rights, who uses the transactional ids of a federation's job:
 * so does a second job. That ends their transactions and shuts out whoever had them.
 */
public final class Stranger {

  private Stranger() {}

  /** Uses every id of the job that the broker knows, and returns them. */
  public static List<String> useIds(LocalFederation federation) throws Exception {
    return useIds(federation, new ListTransactionsOptions());
  }

  /** Uses the ids that have a transaction now, and returns them. */
  public static List<String> endTransactions(LocalFederation federation) throws Exception {
    return useIds(
        federation, new ListTransactionsOptions().filterStates(Set.of(TransactionState.ONGOING)));
  }

  private static List<String> useIds(LocalFederation federation, ListTransactionsOptions which)
      throws Exception {
    Map<String, Object> client =
        Map.of("bootstrap.servers", federation.connection().bootstrapServers());
    String prefix = federation.config().topics().transactionalIdPrefix() + "-0-";
    List<String> ids;
    try (Admin admin = Admin.create(client)) {
      ids =
          admin.listTransactions(which).all().get().stream()
              .map(TransactionListing::transactionalId)
              .filter(id -> id.startsWith(prefix))
              .toList();
    }
    for (String id : ids) {
      Properties properties = new Properties();
      properties.putAll(client);
      properties.put("transactional.id", id);
      try (KafkaProducer<byte[], byte[]> stranger =
          new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
        stranger.initTransactions();
      }
    }
    return ids;
  }
}
