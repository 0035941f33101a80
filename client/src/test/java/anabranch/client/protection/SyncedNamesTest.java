// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.state.ClientState;
import anabranch.client.testkit.Syncs;
import anabranch.protocol.signature.SecretFile;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A synced file is still lost in a power failure if its name is not synced. */
class SyncedNamesTest {
  @TempDir Path root;

  @Test
  void newJournalIsSyncedInItsDirectory() throws Throwable {
    Path folder = Files.createDirectory(root.resolve("new"));
    assertThat(Syncs.during(() -> new Journal(folder.resolve("notes")).append("1 a")))
        .contains(folder, root);
  }

  @Test
  void keyIsSyncedInItsDirectory() throws Throwable {
    Path folder = Files.createDirectory(root.resolve("new"));
    Path key = folder.resolve("key");
    assertThat(Syncs.during(() -> SecretFile.write(key, "a"))).containsOnlyOnce(folder, root);
    assertThat(Syncs.during(() -> SecretFile.replace(key, "b")))
        .as("for the draft and after the rename")
        .containsSubsequence(folder, folder);
  }

  @Test
  void newStateDirectoryIsSyncedInItsParents() throws Throwable {
    Path state = root.resolve("a/b");
    assertThat(Syncs.during(() -> ClientState.open(state, "f", "anna").close()))
        .containsSubsequence(state.getParent(), root, state.resolve("state.json.next"), state);
  }

  @Test
  void archivedStateIsSyncedInItsNewDirectoryBeforeItIsReplaced() throws Throwable {
    Path folder = root.toRealPath().resolve("anna");
    try (ClientState state = ClientState.open(folder, "f", "anna")) {
      assertThat(Syncs.during(state::startAfresh))
          .containsSubsequence(
              folder.resolveSibling("anna.earlier-1"), folder, folder.resolve("state.json.next"));
    }
  }
}
