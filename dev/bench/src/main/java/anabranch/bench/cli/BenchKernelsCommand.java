// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

import anabranch.bench.kernel.KernelBenchmark;
import anabranch.bench.kernel.KernelEffort;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code anabranch bench kernels}. */
@Command(
    name = "kernels",
    sortOptions = false,
    description = {
      "Run microbenchmarks of decoding, aggregation, encoding and serialization.",
      "Each runs in its own JVM and is compared with float[] += float[]."
    })
final class BenchKernelsCommand implements Callable<Integer> {

  @Option(names = "--quick", description = "Run a subset, in about a minute.")
  private boolean quick;

  @Option(
      names = "--json",
      defaultValue = "runs/bench-kernels.json",
      paramLabel = "FILE",
      description = "Output file for the results (default: runs/bench-kernels.json).")
  private Path json;

  @Override
  public Integer call() throws Exception {
    KernelEffort effort = quick ? KernelEffort.QUICK : KernelEffort.THOROUGH;
    KernelBenchmark benchmark = new KernelBenchmark(effort, System.out);
    benchmark.run();
    benchmark.write(json);
    System.out.println("written to " + json.toAbsolutePath().normalize());
    return 0;
  }
}
