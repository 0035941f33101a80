// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;

/** The time and the faults of one simulated history. */
final class World implements RunClock {
  /** The server's process ends. No handler of the product may catch this. */
  static final class Crash extends Error {}

  final Random random;
  private final long seed;
  private long seconds;

  /** How often each kind of fault strikes: 1 as usual, and 0 never. */
  double faults;

  /** The lock that nobody may hold while waiting for a cluster. */
  Object lock;

  /** What another thread may do while one waits for a cluster. */
  Runnable meanwhile = () -> {};

  World(long seed) {
    this.seed = seed;
    this.random = new Random(new SplittableRandom(seed).nextLong());
  }

  long seconds() {
    return seconds;
  }

  void pass(int time) {
    seconds += time;
  }

  @Override
  public Instant now() {
    return Instant.ofEpochSecond(1_800_000_000L + seconds);
  }

  @Override
  public long nanos() {
    // As System.nanoTime may, this overflows.
    return Long.MAX_VALUE - TimeUnit.MINUTES.toNanos(5) + TimeUnit.SECONDS.toNanos(seconds);
  }

  boolean chance(double probability) {
    return random.nextDouble() < probability;
  }

  boolean strikes(double probability) {
    return faults > 0 && chance(probability * faults);
  }

  <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  void onDisk(Runnable write) throws IOException {
    if (strikes(0.01)) {
      throw new IOException("No space left on device");
    }
    mayCrashAround(write, 0.01);
  }

  void onCluster(Runnable request) throws IOException {
    require(lock == null || !Thread.holdsLock(lock), "a cluster is called under the queue's lock");
    if (strikes(0.01)) {
      meanwhile.run();
    }
    if (strikes(0.005)) {
      throw new IOException("the cluster does not answer");
    }
    mayCrashAround(request, 0.002);
  }

  private void mayCrashAround(Runnable effect, double probability) {
    if (strikes(probability)) {
      throw new Crash();
    }
    effect.run();
    if (strikes(probability)) {
      throw new Crash();
    }
  }

  void require(boolean condition, String failure) {
    if (!condition) {
      throw failure(failure);
    }
  }

  AssertionError failure(String text) {
    return new AssertionError("history %d, second %d: %s".formatted(seed, seconds, text));
  }
}
