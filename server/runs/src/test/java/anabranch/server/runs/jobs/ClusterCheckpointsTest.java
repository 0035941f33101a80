// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Covers checkpoint storage that the manager cannot read, which the tests on Flink do not use. */
class ClusterCheckpointsTest {
  @TempDir Path folder;

  private Optional<String> after(String job, long checkpoint, long savepoint, String type)
      throws IOException {
    Map<String, Object> latest =
        Map.of(
            "completed", Map.of("id", checkpoint, "external_path", "s3://b/chk-" + checkpoint),
            "savepoint",
                Map.of(
                    "id", savepoint, "external_path", "s3://b/savepoint", "checkpoint_type", type));
    new ClusterCheckpoints(folder).take(job, Documents.JSON.valueToTree(Map.of("latest", latest)));
    return new ClusterCheckpoints(folder).newest(Optional.empty());
  }

  @Test
  void onlyTheSavepointThatStoppedTheJobReplacesItsCheckpoint() throws IOException {
    assertThat(after("a", 4, 5, "SAVEPOINT")).hasValue("s3://b/chk-4");
    assertThat(after("a", 6, 7, "SYNC_SAVEPOINT")).hasValue("s3://b/savepoint");
    assertThat(after("b", 8, 7, "SYNC_SAVEPOINT")).hasValue("s3://b/chk-8");
  }

  @Test
  void operatorsPathHoldsUntilANewJobHasACheckpoint() throws IOException {
    new ClusterCheckpoints(folder).prefer("s3://b/named", "a");
    assertThat(after("a", 4, 0, "")).hasValue("s3://b/named");
    assertThat(after("b", 9, 0, "")).hasValue("s3://b/chk-9");
  }

  @Test
  void noteOfAnEarlierReleaseIsRead() throws IOException {
    Files.writeString(folder.resolve("last.json"), "{\"format\":1,\"path\":\"s3://b/chk-3\"}");
    assertThat(new ClusterCheckpoints(folder).newest(Optional.empty())).hasValue("s3://b/chk-3");
  }
}
