// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.fleet;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.List;

/** Processor time of the thread that measures, in which the coordinator works. */
final class CoordinatorThread {

  private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

  /** Work that may fail to be written or read. */
  @FunctionalInterface
  interface Work<E extends Exception> {
    void run() throws E;
  }

  private CoordinatorThread() {}

  /** Processor time that some work takes, in nanoseconds. */
  static <E extends Exception> double time(Work<E> work) throws E {
    long begun = nanos();
    work.run();
    return nanos() - begun;
  }

  /** Processor time that this thread has taken, in nanoseconds. */
  static long nanos() {
    return THREADS.getCurrentThreadCpuTime();
  }

  /** The middle one of some times, or the mean of the two in the middle. */
  static double median(List<Double> times) {
    List<Double> sorted = times.stream().sorted().toList();
    return (sorted.get((sorted.size() - 1) / 2) + sorted.get(sorted.size() / 2)) / 2;
  }
}
