// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/** The programs written for release 7e029bc. */
final class Programs {

  static final Path FOLDER = Baseline.RELEASES.resolve("7e029bc7/programs");

  private Programs() {}

  /** Compiles them against the current classes. */
  static URLClassLoader compile(Path output) throws IOException {
    List<String> arguments =
        new ArrayList<>(List.of("-proc:none", "-encoding", "UTF-8", "-d", output.toString()));
    try (Stream<Path> files = Files.list(FOLDER)) {
      files.map(Path::toString).filter(file -> file.endsWith(".java")).forEach(arguments::add);
    }
    ByteArrayOutputStream messages = new ByteArrayOutputStream();
    int status =
        ToolProvider.getSystemJavaCompiler()
            .run(null, messages, messages, arguments.toArray(String[]::new));
    assertThat(status).as(messages::toString).isZero();
    return new URLClassLoader(new URL[] {output.toUri().toURL()}, Programs.class.getClassLoader());
  }
}
