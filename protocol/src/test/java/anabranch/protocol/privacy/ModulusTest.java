// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ModulusTest {

  @Test
  void equalsFloorModForEveryWordWidth() {
    SplittableRandom random = new SplittableRandom(74);
    for (int bits = Byte.SIZE; bits < Integer.SIZE; bits++) {
      long prime = new Masks(bits).prime();
      long[] numbers =
          LongStream.concat(
                  LongStream.of(0, Long.MIN_VALUE, Long.MAX_VALUE),
                  random.longs(500).map(any -> any >> random.nextInt(Long.SIZE)))
              .flatMap(any -> LongStream.of(any, any / prime * prime))
              .flatMap(any -> LongStream.of(any - 1, any, any + 1))
              .toArray();

      assertThat(LongStream.of(numbers).map(new Modulus(prime)::reduce).toArray())
          .isEqualTo(LongStream.of(numbers).map(any -> Math.floorMod(any, prime)).toArray());
    }
  }
}
