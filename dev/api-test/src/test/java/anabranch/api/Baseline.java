// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The recorded interfaces of a release.
 *
 * @param folder holds one text file per kind of interface
 */
record Baseline(Path folder) {

  static final Path RELEASES = Path.of("src/test/resources/releases");

  static Stream<Baseline> all() throws IOException {
    try (Stream<Path> folders = Files.list(RELEASES)) {
      return folders.filter(Files::isDirectory).sorted().map(Baseline::new).toList().stream();
    }
  }

  List<String> lines(String file) throws IOException {
    return Files.readAllLines(folder.resolve(file));
  }

  /** Returns the reported changes that the project has decided to accept, if there are any. */
  List<String> accepted() throws IOException {
    Path file = folder.resolve("accepted.txt");
    return Files.exists(file) ? Files.readAllLines(file) : List.of();
  }

  @Override
  public String toString() {
    return folder.getFileName().toString();
  }

  /** Records the release on the class path. The {@code record} script passes the arguments. */
  public static void main(String[] arguments) throws Exception {
    Path folder = Files.createDirectories(Path.of(arguments[0]));
    Files.write(folder.resolve("java.txt"), JavaSignatures.record(Pattern.compile(arguments[1])));
    Files.write(folder.resolve("commands.txt"), CommandApi.record(CommandApi.programs()));
    Files.write(folder.resolve("config.txt"), ConfigApi.record());
  }
}
