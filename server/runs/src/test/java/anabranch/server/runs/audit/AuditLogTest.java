// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.audit;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AuditLogTest {
  private static final AuditLog.Entry INVITED =
      AuditLog.Entry.ofMember(Instant.EPOCH, "invited", "east", "site", "east 1");

  @TempDir Path folder;

  @Test
  void eventThatIsSeenAgainAfterARestartIsRecordedOnce() throws IOException {
    Path file = folder.resolve(AuditLog.FILE);
    new AuditLog(file).recordOnce(List.of(INVITED, INVITED));
    new AuditLog(file).recordOnce(List.of(INVITED));

    assertThat(Files.readAllLines(file)).hasSize(1);
  }

  @Test
  void lineThatACrashHasCutSpoilsNoOther() throws IOException {
    Path file = folder.resolve(AuditLog.FILE);
    byte[] whole = Documents.encode(INVITED).replace("site", "ü").getBytes(StandardCharsets.UTF_8);
    for (int length = 1; length < whole.length; length += 7) {
      Files.write(file, Arrays.copyOf(whole, length));
      new AuditLog(file).recordOnce(List.of(INVITED));

      assertThat(Files.readString(file, StandardCharsets.ISO_8859_1).lines().skip(1))
          .containsExactly(Documents.encode(INVITED));
    }
  }
}
