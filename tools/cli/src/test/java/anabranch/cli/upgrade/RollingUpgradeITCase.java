// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades the real build of release 42278f1d to this one in mid-round, which must reach the model
 * of an uninterrupted run of 42278f1d. {@code ReleasedSavepointITCase} is the quick version.
 *
 * <p>The release is built from the git history, so the clone must not be shallow. {@code
 * -Drelease.42278f1d=DIR} uses an existing checkout instead.
 */
@Tag("endurance")
@EnabledIfSystemProperty(named = "endurance", matches = "true")
@Timeout(1200)
@Tag("slow")
class RollingUpgradeITCase {

  @TempDir(cleanup = CleanupMode.ON_SUCCESS)
  static Path directory;

  private static Release old;
  private static Release current;
  private static List<String> uninterrupted;

  @BeforeAll
  @Timeout(3600)
  static void runTheOldReleaseAlone() throws Exception {
    current = Release.current();
    old = Release.of("42278f1d", current.python());
    uninterrupted = runOnTheOldServer("uninterrupted", old);
  }

  @Test
  void openRoundContinuesAfterTheUpgrade() throws Exception {
    try (ServedFederation federation = new ServedFederation(directory.resolve("server-first"))) {
      federation.hold("java-b");
      federation.hold("python-b");
      start(federation, old);
      federation.awaitUpdate("java-a", 3);
      federation.awaitUpdate("python-a", 3);
      federation.awaitOutput("java-b", "training round 3");
      federation.awaitOutput("python-b", "training round 3");

      // In each language, one site is upgraded after it has sent, and one while it trains.
      federation.upgradeServer(current);
      for (String site : ServedFederation.SAMPLES.keySet()) {
        federation.startSite(site, current);
      }
      federation.release("java-b");
      federation.release("python-b");

      assertThat(report("server-first", federation)).isEqualTo(uninterrupted);
      assertThat(federation.output("java-a"))
          .as("its update from before the upgrade counted")
          .doesNotContain("training round 3")
          .contains("training round " + ServedFederation.ROUNDS);
    }
  }

  private static List<String> runOnTheOldServer(String name, Release sites) throws Exception {
    try (ServedFederation federation = new ServedFederation(directory.resolve(name))) {
      start(federation, sites);
      return report(name, federation);
    }
  }

  private static void start(ServedFederation federation, Release sites) throws Exception {
    federation.create(old);
    for (String site : ServedFederation.SAMPLES.keySet()) {
      federation.startSite(site, sites);
    }
  }

  private static List<String> report(String name, ServedFederation federation) throws Exception {
    List<String> digests = federation.finalDigests();
    System.out.println(name + ": " + digests);
    return digests;
  }
}
