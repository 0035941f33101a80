// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.encoder.EncoderBenchmark;
import anabranch.training.model.Architecture;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code anabranch bench encoders}. */
@Command(
    name = "encoders",
    sortOptions = false,
    description = {
      "Compare the Java and Python encoders on every preset, with 1.66 million" + " parameters.",
      "Fails unless both produce the same bytes. Python dependencies are installed in a"
          + " separate environment. The last line of output is JSON."
    })
final class BenchEncodersCommand implements Callable<Integer> {

  /** Versions of a block that a topic keeps: of no weight here. */
  private static final int RING = 4;

  @Option(
      names = "--rounds",
      defaultValue = "20",
      description = "Updates per preset; the first half is warm-up (default: 20).")
  private int rounds;

  @Option(
      names = "--package",
      defaultValue = "${sys:anabranch.home:-.}/python",
      paramLabel = "DIR",
      description = "Directory of the Python package (default: the one in this repository).")
  private Path sources;

  @Override
  public Integer call() throws Exception {
    EncoderBenchmark benchmark =
        new EncoderBenchmark(
            Architecture.MCMAHAN_CNN.define(Map.of()).manifest(RING),
            sources.toAbsolutePath(),
            System.out);
    benchmark.run(rounds);
    System.out.println(benchmark.json());
    return 0;
  }
}
