// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.udf.choice.Plugins;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.PipelineOptions;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Adds the plug-in jars to {@code pipeline.jars}. Flink uploads them with the job jar, keeps them
 * in its high-availability storage, and loads all of them with one user-code class loader.
 */
final class PluginUpload {

  private PluginUpload() {}

  static void addTo(StreamExecutionEnvironment env) {
    if (Plugins.jars().isEmpty()) {
      return;
    }
    List<String> jars =
        new ArrayList<>(env.getConfiguration().getOptional(PipelineOptions.JARS).orElse(List.of()));
    for (Path plugin : Plugins.jars()) {
      String uri = plugin.toUri().toString();
      if (!jars.contains(uri)) {
        boolean isTaken = jars.stream().anyMatch(jar -> fileName(jar).equals(fileName(uri)));
        jars.add(isTaken ? renamed(plugin).toUri().toString() : uri);
      }
    }
    env.configure(new Configuration().set(PipelineOptions.JARS, jars));
  }

  private static String fileName(String uri) {
    return uri.substring(uri.lastIndexOf('/') + 1);
  }

  /** Flink's client uploads jars by their file names, and one would silently replace the other. */
  private static Path renamed(Path plugin) {
    try {
      Path copy = Files.createTempFile("anabranch-plugin-", ".jar");
      copy.toFile().deleteOnExit();
      return Files.copy(plugin, copy, StandardCopyOption.REPLACE_EXISTING);
    } catch (IOException e) {
      throw new SubmissionException(
          "plug-in %s has the file name of another jar and cannot be copied (%s): rename it"
              .formatted(plugin, e),
          e);
    }
  }
}
