// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Follows the files to which the sites append a line when they have received a version and when
 * they have trained it. A round lasts from when the last site has one version until it has the
 * next.
 */
final class RoundMarks {

  static final int POLL_MILLIS = 10;
  static final Duration PATIENCE = Duration.ofMinutes(10);

  /** A float32 sum over a few sites rounds several times. */
  private static final double RELATIVE_TOLERANCE = 2e-6;

  private static final double ABSOLUTE_TOLERANCE = 1e-9;

  /** One quantization step of SecAgg+, which is the coarser of the two. */
  private static final double MASKED_TOLERANCE = 0x1p-18;

  /** Throws if there is nothing left to wait for. */
  @FunctionalInterface
  interface Watch {
    void requireAlive() throws IOException;
  }

  private final List<NumberLines> received = new ArrayList<>();
  private final List<NumberLines> trained = new ArrayList<>();
  private final boolean verifies;
  private final double absoluteTolerance;
  private int versions;

  /**
   * @param verifies whether every version must be the mean of what the sites trained before it
   */
  RoundMarks(Path folder, int sites, boolean verifies) {
    this(folder, sites, verifies, ABSOLUTE_TOLERANCE);
  }

  RoundMarks(Path folder, Workload workload, boolean verifies) {
    this(
        folder,
        workload.sites(),
        verifies,
        workload.masked() ? MASKED_TOLERANCE : ABSOLUTE_TOLERANCE);
  }

  private RoundMarks(Path folder, int sites, boolean verifies, double absoluteTolerance) {
    this.absoluteTolerance = absoluteTolerance;
    this.verifies = verifies;
    for (int site = 1; site <= sites; site++) {
      received.add(new NumberLines(folder.resolve(site + ".received")));
      trained.add(new NumberLines(folder.resolve(site + ".trained")));
    }
  }

  /** The newest version that all sites have, which is the number of completed rounds; or -1. */
  int newest() throws IOException {
    int common = Integer.MAX_VALUE;
    for (NumberLines lines : received) {
      common = Math.min(common, lines.read());
    }
    for (NumberLines lines : trained) {
      lines.read();
    }
    for (; versions < common; versions++) {
      if (verifies && versions > 0) {
        requireMean(versions);
      }
    }
    return versions - 1;
  }

  /** Waits until all sites have this version, and returns {@link #newest}. */
  int await(int version, Watch watch) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (newest() < version) {
      if (System.nanoTime() - deadline > 0) {
        throw new IllegalStateException(
            "round %d did not begin within %s".formatted(version + 1, PATIENCE));
      }
      watch.requireAlive();
      Thread.sleep(POLL_MILLIS);
    }
    return versions - 1;
  }

  /** When the last site received a version, in seconds since 1970. */
  double time(int version) {
    return received.stream().mapToDouble(site -> site.get(version, 0)).max().orElseThrow();
  }

  /** How long a round took; they count from 1. */
  double seconds(int round) {
    return time(round) - time(round - 1);
  }

  /** The CPU seconds of the sites' training loops in a completed round, added up. */
  double trainingSeconds(int round) {
    return trained.stream().mapToDouble(site -> site.get(round - 1, 1)).sum();
  }

  /** A system that leaves out a site or part of an update would look fast. */
  private void requireMean(int round) {
    double expected =
        trained.stream().mapToDouble(site -> site.get(round - 1, 0)).average().orElseThrow();
    for (int site = 0; site < received.size(); site++) {
      double found = received.get(site).get(round, 1);
      double tolerance = absoluteTolerance + RELATIVE_TOLERANCE * Math.abs(expected);
      if (!(Math.abs(found - expected) <= tolerance)) {
        throw new IllegalStateException(
            "after round %d, site %d received a model with the mean %s instead of %s"
                .formatted(round, site + 1, found, expected));
      }
    }
  }
}
