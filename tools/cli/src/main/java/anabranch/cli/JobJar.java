// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds the jar that is submitted to a Flink cluster. */
final class JobJar {

  private JobJar() {}

  /** Like {@link #find}, but the file must exist. */
  static Path require() throws IOException {
    Path jar = find();
    if (!Files.isRegularFile(jar)) {
      throw new IOException(
          "the job jar %s is missing: build it with 'mvn -DskipTests -pl job -am package'"
              .formatted(jar));
    }
    return jar;
  }

  /**
   * The jar of the installed package, or else the newest one that Maven built. The file may be
   * missing.
   */
  static Path find() {
    String installed = System.getProperty("anabranch.job.jar");
    if (installed != null) {
      return Path.of(installed);
    }
    Path folder = Path.of(System.getProperty("anabranch.home", "."), "job", "target");
    if (Files.isDirectory(folder)) {
      try (Stream<Path> files = Files.list(folder)) {
        Optional<Path> jar =
            files
                .filter(file -> file.getFileName().toString().matches("job-.*-cluster\\.jar"))
                .max((a, b) -> Long.compare(a.toFile().lastModified(), b.toFile().lastModified()));
        if (jar.isPresent()) {
          return jar.get();
        }
      } catch (IOException e) {
        throw new UncheckedIOException("%s cannot be read".formatted(folder), e);
      }
    }
    return folder.resolve("job-VERSION-cluster.jar");
  }
}
