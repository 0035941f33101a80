// SPDX-License-Identifier: Apache-2.0
package anabranch.client.link;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class BandwidthLimiterTest {

  private static final long SECOND = 1_000_000_000;

  private final FakeTime time = new FakeTime();
  private final BandwidthLimiter megabit = new BandwidthLimiter(new Bandwidth(1_000_000), time);

  @Test
  void recordsTakeAsLongAsTheirBytes() throws Exception {
    megabit.carry(125_000);
    megabit.carry(250_000);

    assertThat(time.slept()).isEqualTo(3 * SECOND);
    assertThat(megabit.bytes()).isEqualTo(375_000);
  }

  @Test
  void oversleptTimeIsMadeUp() throws Exception {
    long tick = SECOND / 1_000;
    BandwidthLimiter.Time coarse =
        new BandwidthLimiter.Time() {
          @Override
          public long nanoTime() {
            return time.nanoTime();
          }

          @Override
          public void sleep(long nanos) {
            time.sleep((nanos / tick + 1) * tick);
          }
        };
    BandwidthLimiter gigabit = new BandwidthLimiter(new Bandwidth(1_000_000_000), coarse);
    for (int chunk = 0; chunk < 15_625; chunk++) {
      gigabit.carry(8_000);
    }

    assertThat(time.slept()).isBetween(SECOND, SECOND + tick);
  }

  @Test
  void idleTimeIsNotSavedUp() throws Exception {
    megabit.carry(125_000);
    time.pass(60 * SECOND);
    megabit.carry(125_000);

    assertThat(time.slept()).isEqualTo(2 * SECOND);
  }

  @Test
  void lineThatIsNotNarrowedOnlyCounts() throws Exception {
    BandwidthLimiter limiter = new BandwidthLimiter(Bandwidth.UNLIMITED, time);

    limiter.carry(1L << 40);

    assertThat(time.slept()).isZero();
    assertThat(limiter.bytes()).isEqualTo(1L << 40);
  }
}
