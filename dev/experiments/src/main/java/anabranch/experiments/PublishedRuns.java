// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Locates the raw runs from which a repository's {@code docs/results} pages are generated. */
public final class PublishedRuns {

  private static final Path PAGES = Path.of("docs", "results");
  private static final Path RUNS = Path.of("dev", "experiments", "published");

  private PublishedRuns() {}

  /**
   * Returns the directory of published runs that belongs to an output directory.
   *
   * @return empty unless {@code output} is the {@code docs/results} directory of a repository
   */
  public static Optional<Path> of(Path output) {
    Path pages = output.toAbsolutePath().normalize();
    if (!pages.endsWith(PAGES)) {
      return Optional.empty();
    }
    return Optional.of(pages.getParent().resolveSibling(RUNS)).filter(Files::isDirectory);
  }
}
