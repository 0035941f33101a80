// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import static org.assertj.core.api.Assertions.assertThatIOException;

import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.sites.KeyGroups;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A link to itself stands for a failing disk: it is neither readable nor known to be absent. */
class UnreadableStoreTest {

  @TempDir Path folder;

  @Test
  void unreadableCounterDoesNotReuseIds() throws IOException {
    unreadable("last-run.json");
    assertThatIOException().isThrownBy(() -> new RunStore(folder).nextId());
  }

  @Test
  void unreadableGroupsAreNotReplaced() throws IOException {
    Path file = unreadable("groups.json");
    assertThatIOException().isThrownBy(() -> new KeyGroups(file, null));
  }

  @Test
  void unreadableAuditRecordIsNotAnEmptyOne() throws IOException {
    Path file = unreadable("audit.jsonl");
    assertThatIOException().isThrownBy(() -> new AuditLog(file));
  }

  private Path unreadable(String name) throws IOException {
    return Files.createSymbolicLink(folder.resolve(name), Path.of(name));
  }
}
