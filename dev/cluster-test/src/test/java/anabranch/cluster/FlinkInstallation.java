// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Flink on this machine: the commands that start its processes. */
interface FlinkInstallation {

  /** The full distribution that was named, otherwise what Maven Central has of it. */
  static FlinkInstallation chosen() {
    String home = System.getProperty("flink.home", "");
    return home.isEmpty()
        ? new AssembledFlink(Path.of("target", "flink").toAbsolutePath(), Repository.ND4J)
        : new FlinkDistribution(Path.of(home).toAbsolutePath());
  }

  /** The folder of the jars on its class path. */
  Path lib();

  /** The same with another folder in place of {@link #lib}. */
  FlinkInstallation withLib(Path lib);

  /**
   * The same with further jars in {@code lib/}.
   *
   * @param folder becomes the new {@code lib/}
   */
  default FlinkInstallation with(List<Path> jars, Path folder) throws IOException {
    Files.createDirectories(folder);
    try (Stream<Path> own = Files.list(lib())) {
      for (Path jar : Stream.concat(own, jars.stream()).toList()) {
        Files.createSymbolicLink(folder.resolve(jar.getFileName()), jar);
      }
    }
    return withLib(folder);
  }

  /** One word for it. */
  String name();

  /**
   * @param conf folder with {@code config.yaml}
   */
  List<String> jobManager(Path conf) throws Exception;

  /**
   * @param conf folder with {@code config.yaml}
   */
  List<String> taskManager(Path conf) throws Exception;

  /**
   * What follows the command of a TaskManager to give it a name of its own.
   *
   * @param id in the REST API
   */
  static List<String> named(String id) {
    return List.of("-D", "taskmanager.resource-id=" + id);
  }

  /** {@code flink}, to be followed by its arguments. */
  List<String> commandLine(Path conf) throws Exception;

  /** What all of them need in their environment. */
  Map<String, String> environment(Path conf);
}
