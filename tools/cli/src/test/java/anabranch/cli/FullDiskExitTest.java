// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.local.DiskSpace;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** What a server prints when a library exits its JVM. */
class FullDiskExitTest {

  private static final long EXABYTE = 1L << 60;

  @Test
  void fullDiskIsReported() throws Exception {
    assertThat(output(EXABYTE, false)).containsOnlyOnce("is full").contains("Free some space");
  }

  @Test
  void diskWithRoomIsNotReported() throws Exception {
    assertThat(output(0, false)).doesNotContain("is full");
  }

  @Test
  void cancelledReportIsNotPrinted() throws Exception {
    assertThat(output(EXABYTE, true)).doesNotContain("is full");
  }

  private static String output(long neededBytes, boolean cancel) throws Exception {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-cp",
                System.getProperty("java.class.path"),
                Server.class.getName(),
                Long.toString(neededBytes),
                Boolean.toString(cancel))
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertThat(process.waitFor()).as(output).isEqualTo(7);
    return output;
  }

  static final class Server {
    private Server() {}

    public static void main(String[] arguments) {
      DiskSpace disk = new DiskSpace(Path.of("."), "Free some space");
      disk.reserveCheckpoint(Long.parseLong(arguments[0]));
      Runnable cancel = disk.reportAtExit(System.out::println);
      if (Boolean.parseBoolean(arguments[1])) {
        cancel.run();
      }
      System.exit(7);
    }
  }
}
