// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.local.LocalFederation;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Role;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** The settings and updates of the federation whose savepoints are in {@code releases}. */
public final class ReleasedFederation {

  public static final String[] SETTINGS = {
    "federation=released",
    "kafka.partitions.clients=1",
    "kafka.partitions.updates=1",
    "kafka.partitions.model=1",
    "kafka.partitions.deltas=1",
    "checkpoint.interval=100ms",
    "round.deadline=10min",
    "round.limit=4",
    "round.max-weight-ratio=1000000000",
    "cohort.size=3",
    "aggregation.clipping=none",
    "aggregation.optimizer=adam"
  };

  /** The total is a power of two, so every weighted mean is exact on any fixed-point grid. */
  public static final List<Long> SAMPLES = List.of(16L, 48L, 64L);

  /** Of the segments, which have eight elements each. */
  private static final List<Role> ROLES = List.of(Role.PARAMETER, Role.BUFFER, Role.PARAMETER);

  private ReleasedFederation() {}

  public static List<String> digests(Announcement announcement) {
    return announcement.blocks().stream().map(block -> block.digest().toHex()).toList();
  }

  /** Sends parts of a client's update; part i carries segment i. */
  public static void send(LocalFederation federation, Plan plan, int client, int... parts)
      throws Exception {
    String id = "site-" + client;
    try (KafkaProducer<byte[], byte[]> producer = federation.connection().openProducer()) {
      for (int part : parts) {
        ClientUpdate update =
            new ClientUpdate(
                id,
                1 + client,
                plan.planId(),
                plan.round(),
                part,
                ROLES.size(),
                SAMPLES.get(client),
                Map.of(),
                List.of(segment(plan.round(), client, part)));
        producer
            .send(
                new ProducerRecord<>(
                    federation.config().topics().updates(),
                    id.getBytes(StandardCharsets.UTF_8),
                    Records.encode(update)))
            .get();
      }
    }
  }

  private static SegmentUpdate segment(long round, int client, int segment) {
    SplittableRandom random = new SplittableRandom(100 * round + 10L * client + segment);
    float[] values = new float[8];
    for (int i = 0; i < values.length; i++) {
      values[i] = random.nextInt(-64, 64) / 256f;
    }
    Reference reference = ROLES.get(segment) == Role.BUFFER ? Reference.WEIGHTS : Reference.DELTA;
    return new SegmentEncoder()
        .encode(segment, values, 0, values.length, reference, EncodingSettings.DENSE_F32, 0);
  }
}
