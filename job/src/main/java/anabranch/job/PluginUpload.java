// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.udf.choice.Plugins;
import java.util.List;
import java.util.stream.Stream;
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
        Stream.concat(
                env.getConfiguration().getOptional(PipelineOptions.JARS).orElse(List.of()).stream(),
                Plugins.jars().stream().map(jar -> jar.toUri().toString()))
            .distinct()
            .toList();
    env.configure(new Configuration().set(PipelineOptions.JARS, jars));
  }
}
