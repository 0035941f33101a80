// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import java.nio.file.Path;

/**
 * Converts between local paths and the text that Flink takes for them. That text looks like a URI,
 * but Flink does not decode it: {@code %20} would name a different folder than a space.
 */
@Internal
public final class FlinkPaths {

  private FlinkPaths() {}

  /**
   * @throws IllegalArgumentException if Flink would read the path as a different one
   */
  public static String of(Path path) {
    String literal = path.toUri().getPath();
    if (literal.contains("\\")) {
      throw new IllegalArgumentException(
          "%s has a backslash in a name, which Flink reads as a separator: choose another folder"
              .formatted(path));
    }
    return "file://" + literal;
  }

  /** The inverse of {@link #of}. */
  public static Path toLocal(String text) {
    return Path.of(new org.apache.flink.core.fs.Path(text).getPath());
  }
}
