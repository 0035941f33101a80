// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.avro.Records;
import org.junit.jupiter.api.Test;

class ClientFeatureTest {
  private static ClientCheckIn checkIn(String agent) {
    return new ClientCheckIn("site", 1, ClientCheckIn.Status.READY, 1, 0, agent);
  }

  @Test
  void releasedClientsDeclareNothing() {
    assertThat(ClientFeature.values())
        .noneMatch(feature -> feature.isDeclaredBy(checkIn("anabranch for Python")))
        .noneMatch(feature -> feature.isDeclaredBy(checkIn("rollback")));
  }

  @Test
  void unknownAndSimilarNamesAreIgnored() {
    ClientCheckIn checkIn = checkIn("mine features=future,rollback,buffer-range-2");
    assertThat(ClientFeature.values())
        .filteredOn(feature -> feature.isDeclaredBy(checkIn))
        .containsExactly(ClientFeature.ROLLBACK);
  }

  @Test
  void longestAgentStillMakesAValidCheckIn() throws Exception {
    ClientCheckIn read =
        Records.decodeClientCheckIn(
            Records.encode(checkIn(ClientFeature.declareAll("x".repeat(256)))));
    assertThat(ClientFeature.values())
        .filteredOn(feature -> !feature.isDeclaredBy(read))
        .containsExactly(
            ClientFeature.TENSOR_LISTS,
            ClientFeature.PROVISIONAL_COUNT,
            ClientFeature.LINK_RATES,
            ClientFeature.EVALUATOR);
  }
}
