// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.IModelTransformer;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code anabranch bench peers}. It is written in Python, like the sites of all three systems. */
@Command(
    name = "peers",
    modelTransformer = BenchPeersCommand.PassesOptions.class,
    description = "Compare round times and accuracy with NVIDIA FLARE and Flower.")
final class BenchPeersCommand implements Callable<Integer> {

  @Option(
      names = "--torch-python",
      paramLabel = "FILE",
      defaultValue = "python3",
      description =
          "An interpreter with PyTorch, huggingface-hub and the Python package's dependencies"
              + " (default: python3).")
  private String python;

  @Parameters(
      paramLabel = "OPTION",
      description = "--suite DIR, and the other options in docs/benchmarks/README.md.")
  private List<String> options = List.of();

  @Override
  public Integer call() throws IOException, InterruptedException {
    Path project = Path.of(System.getProperty("anabranch.home", "."), "python").toAbsolutePath();
    List<String> command = new ArrayList<>(List.of(python, project + "/benchmarks/peers"));
    command.addAll(options);
    ProcessBuilder benchmark = new ProcessBuilder(command).inheritIO();
    benchmark.environment().put("PYTHONPATH", project.resolve("src").toString());
    return benchmark.start().waitFor();
  }

  /** Leaves unknown options to the Python program. */
  static final class PassesOptions implements IModelTransformer {
    @Override
    public CommandSpec transform(CommandSpec spec) {
      spec.parser().unmatchedOptionsArePositionalParams(true);
      return spec;
    }
  }
}
