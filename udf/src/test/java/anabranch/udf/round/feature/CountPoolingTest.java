// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.PooledCount;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

class CountPoolingTest {
  /** Version 1 of the section: 1,000 rows at the sites a, b and c. */
  private static final String STORED = "00000000000003e800000003000161000162000163";

  @Test
  void storedTotalHoldsOnlyForItsSites() throws IOException {
    CountPooling counts = new CountPooling(null);
    counts.read(new DataInputStream(new ByteArrayInputStream(HexFormat.of().parseHex(STORED))));

    assertThat(counts.totalOf(List.of("c", "a", "b"))).isEqualTo(1000);
    assertThat(counts.totalOf(List.of("a", "b", "d"))).isEqualTo(PooledCount.UNKNOWN);
  }
}
