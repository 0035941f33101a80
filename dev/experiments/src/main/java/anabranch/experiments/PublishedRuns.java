// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Locates the raw runs from which the pages in {@code dev/experiments/results} are generated. */
public final class PublishedRuns {

  private static final Path PAGES = Path.of("dev", "experiments", "results");

  private PublishedRuns() {}

  /**
   * Returns the directory of published runs that belongs to an output directory.
   *
   * @return empty unless {@code output} is {@code dev/experiments/results} in a repository
   */
  public static Optional<Path> of(Path output) {
    Path pages = output.toAbsolutePath().normalize();
    if (!pages.endsWith(PAGES)) {
      return Optional.empty();
    }
    return Optional.of(pages.resolveSibling("published")).filter(Files::isDirectory);
  }
}
