// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.privacy.ModelKey;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Clients of a federation whose versions travel as changes, and a job that is started anew. */
@Tag("full")
class DownlinkITCase {

  private static final int ROUNDS = 8;
  private static final Duration PATIENCE = Duration.ofSeconds(120);
  private static final ModelDefinition MODEL = Architecture.MLP.define(Map.of("hidden", "64"));
  private static final List<Integer> BLOCKS =
      IntStream.range(0, MODEL.blocks().size()).boxed().toList();

  @ParameterizedTest
  @CsvSource({"changes, downlink.preset=stc(0.01)", "packed, encoding.preset=bounded-error"})
  void whoCameLateAndWhoMissedRoundsHoldTheSameBitsAcrossAStartWithoutState(
      String name, String preset) throws Exception {
    try (LocalFederation federation =
        LocalFederation.of(
                "federation=" + name,
                "checkpoint.interval=300ms",
                "round.limit=" + ROUNDS,
                "round.deadline=10min",
                "cohort.size=2",
                preset,
                "downlink.snapshot-every=5")
            .model(MODEL::manifest, MODEL.initialWeights(1))
            .shared()
            .prepare()) {
      KafkaConnection connection = federation.connection();
      Topics topics = federation.config().topics();
      BandwidthLimiter line = new BandwidthLimiter(Bandwidth.UNLIMITED);
      try (Participant anna = participant(federation, "anna", 1);
          Participant bert = participant(federation, "bert", 2);
          GlobalModelReader steady = GlobalModelReader.ofAllBlocks(connection, topics);
          ModelCache absent = new ModelCache(connection, topics, line, ModelKey.NONE)) {
        anna.start();
        bert.start();
        federation.submit(JobStart.PLAIN);
        GlobalModel seen = await(steady, 2);
        assertThat(seen.announcement().blocks()).noneMatch(BlockVersion::isWhole);
        absent.bringUpToDate(seen.announcement(), BLOCKS);
        long missedFrom = line.bytes();
        await(steady, 4);
        federation.requireHealth();
        federation.cancel();

        federation.submit(JobStart.PLAIN);
        GlobalModel last = await(steady, ROUNDS);
        federation.requireHealth();
        assertThat(last.announcement().incarnation()).isEqualTo(2);
        assertThat(last.announcement().blocks()).allMatch(BlockVersion::isWhole);

        Map<Integer, float[]> replayed = absent.bringUpToDate(last.announcement(), BLOCKS);
        assertSame(last.weights(), replayed);
        assertThat(line.bytes() - missedFrom)
            .as("the changes of six rounds against one whole version")
            .isLessThan(MODEL.size() * (long) Float.BYTES);
        try (GlobalModelReader late = GlobalModelReader.ofAllBlocks(connection, topics)) {
          assertSame(last.weights(), late.newest(PATIENCE).orElseThrow().weights());
        }
      }
    }
  }

  /** Follows every version up to one; each is accepted by its digest alone. */
  private static GlobalModel await(GlobalModelReader reader, long version) {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (System.nanoTime() < deadline) {
      GlobalModel newest = reader.newest(Duration.ofMillis(50)).orElseThrow();
      boolean finished = newest.announcement().state() == Announcement.State.FINISHED;
      if (newest.version() >= version && (version < ROUNDS || finished)) {
        return newest;
      }
    }
    throw new AssertionError("no version %d within %s".formatted(version, PATIENCE));
  }

  private static void assertSame(Map<Integer, float[]> expected, Map<Integer, float[]> found) {
    assertThat(found.keySet()).isEqualTo(expected.keySet());
    expected.forEach((block, vector) -> assertThat(found.get(block)).isEqualTo(vector));
  }

  private static Participant participant(LocalFederation federation, String id, long seed) {
    return new Participant(
        ParticipantSettings.of(federation.config().topics(), federation.connection(), id),
        new NoisyTrainer(10, new SplittableRandom(seed)),
        ParticipantListener.NONE);
  }
}
