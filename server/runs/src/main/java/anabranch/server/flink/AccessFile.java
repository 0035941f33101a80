// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import anabranch.protocol.text.TextFile;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/**
 * A file with a login or certificates, which may be replaced at any time. Messages name only its
 * option, because someone may have passed the secret itself as the path.
 */
final class AccessFile {
  private static final int LIMIT = TextFile.SHORT_FILE_MIB << 20;

  private final String option;
  private final Path path;

  /** The content of a pipe, which can be read only once. */
  private byte[] piped;

  private AccessFile(String option, Path path) {
    this.option = option;
    this.path = path;
  }

  /** Null without a path. */
  static AccessFile of(String option, Path path) {
    return path == null ? null : new AccessFile(option, path);
  }

  synchronized byte[] read() throws UnavailableException {
    if (piped != null) {
      return piped;
    }
    boolean isPipe = Files.exists(path) && !Files.isRegularFile(path);
    byte[] bytes;
    try (InputStream in = Files.newInputStream(path)) {
      bytes = in.readNBytes(LIMIT + 1);
    } catch (NoSuchFileException e) {
      throw refusal("does not exist", "check its path");
    } catch (IOException e) {
      throw refusal("cannot be read", "check its path and its permissions");
    }
    if (bytes.length > LIMIT) {
      throw refusal("is larger than %d MiB".formatted(TextFile.SHORT_FILE_MIB), "check its path");
    }
    piped = isPipe ? bytes : null;
    return bytes;
  }

  TextFile decode(byte[] bytes) throws IOException {
    return TextFile.read(new ByteArrayInputStream(bytes), name(), TextFile.SHORT_FILE_MIB);
  }

  UnavailableException refusal(String problem, String remedy) {
    return new UnavailableException(name() + " " + problem, remedy);
  }

  private String name() {
    return "the file of " + option;
  }
}
