// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.audit;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RequestLogTest {
  @TempDir Path folder;
  private Path file;
  private Instant now = Instant.EPOCH;
  private RequestLog requests;

  @BeforeEach
  void open() throws IOException {
    file = folder.resolve(AuditLog.FILE);
    requests = new RequestLog(new AuditLog(file), () -> now);
  }

  private List<JsonNode> entries() throws IOException {
    List<JsonNode> entries = new ArrayList<>();
    for (String line : Files.readAllLines(file)) {
      entries.add(Documents.JSON.readTree(line));
    }
    return entries;
  }

  @Test
  void pageThatPollsGetsOneEntryInEachPeriod() throws IOException {
    for (int second = 0; second < 3 * RequestLog.PERIOD.toSeconds(); second++) {
      now = Instant.ofEpochSecond(second);
      requests.read("alice", 1, "metrics");
    }

    assertThat(entries()).hasSize(3);
  }

  @Test
  void countsAddUpToAllRefusals() throws IOException {
    Random random = new Random(1);
    for (int count = 0; count < 1000; count++) {
      requests.refused("bob", "GET /" + random.nextInt(3 * RequestLog.MAX_DIFFERENT), "unknown");
    }
    requests.flush();
    requests.flush();

    assertThat(entries()).hasSizeLessThanOrEqualTo(2 * RequestLog.MAX_DIFFERENT + 1);
    assertThat(entries().stream().mapToLong(entry -> entry.path("count").asLong(1)).sum())
        .isEqualTo(1000);
  }

  @Test
  void refusalThatCouldNotBeWrittenFollowsLater() throws IOException {
    Files.createDirectory(file);
    requests.refused("bob", "GET /a", "unknown");
    requests.refused("bob", "GET /a", "unknown");
    requests.flush();
    Files.delete(file);
    requests.flush();

    assertThat(entries()).map(entry -> entry.get("count").asInt()).containsExactly(2);
  }
}
