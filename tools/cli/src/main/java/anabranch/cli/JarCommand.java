// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.JobBundle;
import anabranch.udf.choice.Plugins;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch jar}. */
@Command(name = "jar", description = "Write the job jar, for an existing Flink cluster.")
final class JarCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;

  @Option(
      names = "--output",
      paramLabel = "FILE",
      defaultValue = "anabranch-job.jar",
      description = "Output file (default: ${DEFAULT-VALUE}).")
  private Path output;

  @Option(names = "--force", description = "Overwrite an existing file.")
  private boolean force;

  @Option(
      names = "--plugin",
      paramLabel = "JAR",
      description = "Include this plug-in or login library in the jar. Repeatable.")
  private List<Path> plugins = List.of();

  @Override
  public Integer call() throws Exception {
    Path jar = JobJar.require();
    if (Files.isDirectory(output) || !Files.isDirectory(output.toAbsolutePath().getParent())) {
      throw usage("%s cannot be written: --output must name a file in an existing folder");
    }
    if (Files.exists(output) && !force) {
      throw usage("%s already exists: pass --force to replace it, or choose another --output");
    }
    try (JobBundle bundle = JobBundle.of(jar, Plugins.callWith(plugins, Plugins::jars))) {
      Files.copy(bundle.path(), output, StandardCopyOption.REPLACE_EXISTING);
    }
    spec.commandLine()
        .getOut()
        .printf(
            "wrote %s; submit it with: flink run --detached %1$s --config federation.yaml%n",
            output);
    return 0;
  }

  private ParameterException usage(String message) {
    return new ParameterException(spec.commandLine(), message.formatted(output));
  }
}
