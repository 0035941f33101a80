// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JournalTest {

  @Test
  void unreadableJournalIsNotAnEmptyOne(@TempDir Path directory) throws IOException {
    Path file = directory.resolve("releases");
    assertThat(new Journal(file).read(String::strip)).isEmpty();

    // A link to itself stands for a failing disk.
    Files.createSymbolicLink(file, file);

    assertThatThrownBy(() -> new Journal(file).read(String::strip))
        .hasMessageContaining("cannot be read, so nothing is sent");
  }
}
