// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.legacy.LegacyFederation;
import anabranch.client.method.ErrorFeedback;
import anabranch.client.state.ClientState;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.protocol.model.ModelManifest;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What {@code migrate} writes and what it refuses, without a running job. */
@Tag("slow")
class MigrateCommandTest {
  @TempDir Path directory;

  private static Object[] federation(String from, Path savepoint, Path output) {
    return new Object[] {
      "migrate", "federation", "--from", from, "--savepoint", savepoint, "--output", output
    };
  }

  private static Object[] client(Path state, Path output) {
    return new Object[] {"migrate", "client", "--state", state, "--output", output};
  }

  @Test
  @Tag("full")
  void interruptedMigrationCanBeRepeatedAndLeavesTheOriginal() throws Exception {
    LegacyFixture old = LegacyFixture.open("staged", directory);
    List<String> original = old.content();
    Path output = directory.resolve("new");
    Object[] command = federation("staged", old.file("savepoint"), output);
    // What a killed process leaves: half a savepoint and an open transaction.
    old.succeed("repeated", "topics", "create");
    Files.writeString(
        Files.createDirectory(directory.resolve("new.migrating")).resolve("_metadata"), "half");
    Topics topics = new Topics("repeated");
    try (KafkaProducer<byte[], byte[]> killed =
        new KafkaConnection(
                LegacyFixture.kafka().bootstrapServers(),
                Map.of("transactional.id", topics.initialTransaction()))
            .openProducer()) {
      killed.initTransactions();
      killed.beginTransaction();
      byte[] key = ModelManifest.KEY.getBytes(StandardCharsets.UTF_8);
      killed.send(new ProducerRecord<>(topics.model(), 0, key, new byte[1])).get();

      assertThat(old.succeed("repeated", command))
          .contains("model version 9", "9 round reports", "3 registered clients")
          .contains("downlink residuals of 2 segments", "Not carried over:", "for round 10");
    }
    List<String> migrated = LegacyFixture.records("repeated");

    assertThat(old.succeed("repeated", command)).contains("already migrated");
    assertThat(LegacyFixture.records("repeated")).isEqualTo(migrated);
    assertThat(old.export("repeated"))
        .isEqualTo(LegacyFixture.tensors(old.file("model.safetensors")));
    assertThat(old.succeed("repeated", "rounds")).isEqualTo(old.succeed("staged", "rounds"));
    assertThat(old.fail("repeated", "migrate", "federation", "--from", "staged"))
        .contains("already has a model, migrated from announcement", "topics delete");
    assertThat(old.content()).isEqualTo(original);
  }

  @Test
  @Tag("full")
  void checkpointSuppliesTheModelWhenDeltasHaveExpired() throws Exception {
    LegacyFixture old = LegacyFixture.open("staged", directory);
    old.load("staged-expired", line -> !line.startsWith("deltas"));

    old.succeed(
        "rescued",
        federation("staged-expired", old.file("checkpoint/_metadata"), directory.resolve("new")));

    assertThat(old.export("rescued"))
        .isEqualTo(LegacyFixture.tensors(old.file("model.safetensors")));
  }

  @Test
  void unusableSavepointsAreRefusedBeforeAnythingIsWritten() throws Exception {
    LegacyFixture old = LegacyFixture.open("rocksdb", directory);
    LegacyFixture other = LegacyFixture.open("plain", directory);
    Path output = directory.resolve("new");

    assertThat(old.fail("refused", federation("rocksdb", old.file("checkpoint"), output)))
        .contains("native format of RocksDB", "flink stop --type canonical");
    assertThat(old.fail("refused", federation("rocksdb", other.file("savepoint"), output)))
        .contains("holds model version 2", "have version 7");
    assertThat(old.fail("refused", federation("rocksdb", old.file("clients"), output)))
        .contains("has no _metadata");
    Path metadata = old.file("savepoint/_metadata");
    Files.write(metadata, Arrays.copyOf(Files.readAllBytes(metadata), 2000));
    assertThat(old.fail("refused", federation("rocksdb", metadata, output)))
        .contains("cannot be migrated", "without --savepoint");

    assertThat(output).doesNotExist();
    assertThat(LegacyFixture.records("refused")).isEmpty();
  }

  @Test
  void originalIsNeverTheTarget() throws Exception {
    LegacyFixture old = LegacyFixture.open("plain", directory);
    List<String> original = old.content();

    assertThat(old.fail("plain", "migrate", "federation", "--from", "plain"))
        .contains("must stay unchanged", "new name");
    assertThat(old.fail("inside", "migrate", "federation", "--from", "absent"))
        .contains("no federation 'absent'");
    Path savepoint = old.file("savepoint");
    assertThat(old.fail("inside", federation("plain", savepoint, savepoint.resolve("new"))))
        .contains("would change the original");
    assertThat(old.fail("inside", federation("plain", savepoint, old.file("clients"))))
        .contains("already exists");
    assertThat(old.content()).isEqualTo(original);
  }

  @Test
  void clientKeepsItsSessionAndTheResidualsOfAggregatedUpdates() throws Exception {
    LegacyFixture old = LegacyFixture.open("staged", directory);
    Path state = old.file("clients/site-0");
    Path output = directory.resolve("site-0");
    assertThat(old.fail("staged", client(state, output))).contains("not the result of a migration");
    old.succeed("sites", "migrate", "federation", "--from", "staged");
    ObjectNode json = readState(state);

    assertThat(old.succeed("sites", client(state, output))).contains("was not aggregated");

    assertThat(old.succeed("sites", client(state, output))).contains("already migrated");
    try (ClientState opened = ClientState.open(output, "sites", "site-0")) {
      assertThat(opened.session()).isEqualTo(json.get("session").asLong());
      assertThat(opened.pending()).isEmpty();
    }
    Map<Integer, List<Float>> before = residuals(state, json.at("/residuals/blocks"));
    assertThat(before).containsOnlyKeys(0, 1);
    assertThat(kept(output)).isEqualTo(before);

    // The same state, as if the pending update had answered the last completed round.
    LegacyFederation source =
        LegacyFederation.find(LegacyFixture.kafka(), new Topics("staged")).orElseThrow();
    json.withObject("/pending").put("planId", source.head().receipts().planId());
    writeState(state, json);
    old.succeed("sites", client(state, directory.resolve("aggregated")));
    Map<Integer, List<Float>> after = new HashMap<>(before);
    after.putAll(residuals(state, json.at("/pending/residuals/blocks")));
    assertThat(kept(directory.resolve("aggregated"))).isEqualTo(after).isNotEqualTo(before);

    json.withObject("/pending").put("planId", 12345);
    writeState(state, json);
    assertThat(old.succeed("sites", client(state, directory.resolve("unknown"))))
        .contains("receipt is no longer available");
    assertThat(kept(directory.resolve("unknown"))).isEqualTo(Map.of(0, before.get(0)));
  }

  @Test
  void unusableClientStateIsRefused() throws Exception {
    LegacyFixture old = LegacyFixture.open("staged", directory);
    old.succeed("sites", "migrate", "federation", "--from", "staged");
    Path output = directory.resolve("new");

    Path foreign = LegacyFixture.open("plain", directory).file("clients/site-0");
    assertThat(old.fail("sites", client(foreign, output))).contains("federation 'plain'");

    Path newer = old.file("clients/site-0");
    ObjectNode json = readState(newer);
    json.withObject("/pending").put("sequence", 1000);
    writeState(newer, json);
    assertThat(old.fail("sites", client(newer, output))).contains("newer than the migration");

    Path damaged = old.file("clients/site-1");
    String file = readState(damaged).at("/residuals/blocks/0/file").asText();
    Files.write(damaged.resolve(file), new byte[8]);
    assertThat(old.fail("sites", client(damaged, output))).contains(file, "checksum");

    Path running = old.file("clients/site-2");
    try (FileChannel lock = FileChannel.open(running.resolve("lock"), StandardOpenOption.WRITE)) {
      lock.lock();
      assertThat(old.fail("sites", client(running, output))).contains("stop it first");
    }
    assertThat(output).doesNotExist();
  }

  private static ObjectNode readState(Path state) throws IOException {
    return (ObjectNode) new ObjectMapper().readTree(state.resolve("state.json").toFile());
  }

  private static void writeState(Path state, JsonNode json) throws IOException {
    Files.writeString(state.resolve("state.json"), json.toString());
  }

  private static Map<Integer, List<Float>> residuals(Path state, JsonNode blocks)
      throws IOException {
    Map<Integer, List<Float>> residuals = new HashMap<>();
    for (JsonNode block : blocks) {
      float[] values = new float[block.get("length").asInt()];
      ByteBuffer.wrap(Files.readAllBytes(state.resolve(block.get("file").asText())))
          .order(ByteOrder.LITTLE_ENDIAN)
          .asFloatBuffer()
          .get(values);
      residuals.put(block.get("block").asInt(), boxed(values));
    }
    return residuals;
  }

  /** The residuals that the current client would use in federation {@code sites}. */
  private static Map<Integer, List<Float>> kept(Path state) {
    Map<Integer, List<Float>> kept = new HashMap<>();
    try (AnnouncementReader plans =
        new AnnouncementReader(LegacyFixture.kafka(), new Topics("sites"))) {
      ClientState.kept(state, ErrorFeedback.RESIDUAL, plans.poll(Duration.ZERO).get(0))
          .forEach((block, values) -> kept.put(block, boxed(values)));
    }
    return kept;
  }

  private static List<Float> boxed(float[] values) {
    return IntStream.range(0, values.length).mapToObj(i -> values[i]).toList();
  }
}
