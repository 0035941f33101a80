// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HeldFilesTest {

  private static final Duration LONG = Duration.ofHours(1);
  private static final IOException DENIED = new AccessDeniedException("state.json");

  @TempDir private Path existing;

  private static HeldFiles.Operation<String> after(IOException... failures) {
    Iterator<IOException> remaining = List.of(failures).iterator();
    return file -> {
      if (remaining.hasNext()) {
        throw remaining.next();
      }
      return "done";
    };
  }

  @Test
  void everyFormOfASharingViolationIsRetried() throws IOException {
    HeldFiles.Operation<String> held =
        after(DENIED, new FileSystemException("f"), new FileNotFoundException());
    assertThat(HeldFiles.retry(existing, held, LONG)).isEqualTo("done");
  }

  @Test
  void otherFailuresAreNot() {
    IOException other = new FileAlreadyExistsException("f");
    assertThatThrownBy(() -> HeldFiles.retry(existing, after(other), LONG)).isSameAs(other);
    assertThatThrownBy(() -> HeldFiles.retry(existing.resolve("absent"), after(DENIED), LONG))
        .isSameAs(DENIED);
  }

  @Test
  void fileThatStaysHeldIsNamed() {
    assertThatThrownBy(() -> HeldFiles.retry(existing, after(DENIED), Duration.ZERO))
        .hasMessageContainingAll("state.json", "another program");
  }

  @Test
  void interruptEndsTheWaitAndStaysSet() {
    Thread.currentThread().interrupt();
    assertThatThrownBy(() -> HeldFiles.retry(existing, after(DENIED), LONG)).isSameAs(DENIED);
    assertThat(Thread.interrupted()).isTrue();
  }
}
