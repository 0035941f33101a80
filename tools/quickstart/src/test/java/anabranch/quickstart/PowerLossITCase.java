// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs {@code python/tests/power_loss.py}, which mounts disk images and cuts their power. */
@Tag("endurance")
@Tag("slow")
class PowerLossITCase {

  @TempDir Path folder;

  /** The updates of the larger model travel in batches. */
  @ParameterizedTest
  @CsvSource({"32, 200000", "12, 6000000"})
  @Timeout(3600)
  void runEndsWithTheSameModelAndAllReports(String points, String size) throws Exception {
    assumeTrue(Boolean.getBoolean("endurance"));
    assumeTrue(Files.isWritable(Path.of("/dev/loop-control")), "needs root and loop devices");
    Path output = folder.resolve("output");

    int exitCode =
        PythonEnvironment.orSkip()
            .start(output, "tests/power_loss.py", points, "1", size)
            .waitFor();

    assertThat(Files.readString(output))
        .contains("same model and all %s reports".formatted(points));
    assertThat(exitCode).isZero();
  }
}
