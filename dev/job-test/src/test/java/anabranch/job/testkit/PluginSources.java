// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/** Builds a plug-in jar whose classes are not on the test's class path. */
public final class PluginSources {

  public static final String CHOICES = "anabranch.udf.choice.ChoiceProvider";
  public static final String CLIENT_METHODS = "anabranch.client.method.ClientMethodProvider";

  private static final String HEADER =
      """
      package example;
      import anabranch.client.method.*;
      import anabranch.client.state.*;
      import anabranch.client.train.*;
      import anabranch.protocol.message.*;
      import anabranch.protocol.model.*;
      import anabranch.udf.aggregation.optimizer.*;
      import anabranch.udf.aggregation.rule.*;
      import anabranch.udf.choice.*;
      import anabranch.udf.round.clipping.*;
      import anabranch.udf.round.method.*;
      import anabranch.udf.round.sampling.*;
      import anabranch.udf.round.selection.*;
      import anabranch.udf.round.trigger.*;
      import anabranch.udf.round.weighting.*;
      import java.util.*;
      """;

  private final Map<String, String> sources = new LinkedHashMap<>();
  private final Map<String, String> services = new LinkedHashMap<>();

  /** Adds a type to the package {@code example}, with imports of the extension packages. */
  public PluginSources type(String name, String declaration) {
    return file(name, HEADER + declaration);
  }

  /** Adds a complete source file. */
  public PluginSources file(String name, String source) {
    sources.put(name, source);
    return this;
  }

  /** Adds and lists a provider of the given records. */
  public PluginSources provider(String name, String... records) {
    List<String> classes = Stream.of(records).map(each -> each + ".class").toList();
    return type(
            name,
            """
            public class %s implements ChoiceProvider {
              public List<Class<? extends Record>> choices() { return List.of(%s); }
            }
            """
                .formatted(name, String.join(", ", classes)))
        .service(CHOICES, "example." + name);
  }

  /** Adds a line to a service file. */
  public PluginSources service(String service, String line) {
    services.merge(service, line + "\n", String::concat);
    return this;
  }

  /** Compiles the sources against the test's class path and writes the jar. */
  public Path build(Path jar) throws IOException {
    Path work = Files.createTempDirectory(jar.getParent(), "plugin");
    Path classes = Files.createDirectory(work.resolve("classes"));
    List<String> arguments =
        new ArrayList<>(
            List.of(
                "-proc:none", "-cp", System.getProperty("java.class.path"), "-d", "" + classes));
    for (Map.Entry<String, String> source : sources.entrySet()) {
      arguments.add(
          "" + Files.writeString(work.resolve(source.getKey() + ".java"), source.getValue()));
    }
    ByteArrayOutputStream log = new ByteArrayOutputStream();
    if (!sources.isEmpty()
        && ToolProvider.getSystemJavaCompiler()
                .run(null, log, log, arguments.toArray(String[]::new))
            != 0) {
      throw new AssertionError(log.toString(StandardCharsets.UTF_8));
    }
    Path serviceFolder = Files.createDirectories(classes.resolve("META-INF/services"));
    for (Map.Entry<String, String> service : services.entrySet()) {
      Files.writeString(serviceFolder.resolve(service.getKey()), service.getValue());
    }
    try (JarOutputStream out = new JarOutputStream(Files.newOutputStream(jar));
        Stream<Path> files = Files.walk(classes)) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        out.putNextEntry(new JarEntry(classes.relativize(file).toString()));
        Files.copy(file, out);
      }
    }
    return jar;
  }
}
