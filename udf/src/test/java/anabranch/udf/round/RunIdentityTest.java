// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.RunStart;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Whether a restored state belongs to the run on the topics. */
class RunIdentityTest {

  private static final long BEFORE = ControlPlane.START - 500;
  private static final long AFTER = ControlPlane.START + 500;

  private final ControlPlane plane = ControlPlane.running(policy().build(), "a", "b");

  @BeforeEach
  void completeARound() {
    plane.answer("a");
    plane.answer("b");
  }

  @Test
  void storedStartDecidesWhateverTheClocksSay() {
    plane.coordinator().state().enterRun(new RunStart(BEFORE, false));
    CoordinatorState restored = plane.twin().coordinator().state();

    assertThat(restored.belongsTo(new RunStart(BEFORE, false), heads(7))).isTrue();
    assertThat(restored.belongsTo(new RunStart(AFTER, false), heads(7))).isFalse();
    assertThat(restored.belongsTo(new RunStart(BEFORE - 1, false), heads(7))).isFalse();
    assertThat(restored.belongsTo(new RunStart(AFTER, true), heads(7))).isTrue();
    assertThat(restored.belongsTo(RunStart.UNKNOWN, List.of())).isTrue();
  }

  @Test
  void stateWithoutAStartIsRefusedIfItIsOlderThanTheRun() {
    CoordinatorState restored = plane.twin().coordinator().state();

    assertThat(restored.belongsTo(new RunStart(BEFORE, false), heads(7))).isTrue();
    assertThat(restored.belongsTo(new RunStart(AFTER, false), heads(7))).isFalse();
    assertThat(restored.belongsTo(new RunStart(BEFORE, false), heads(0)))
        .as("nothing was trained on these topics")
        .isFalse();
    assertThat(restored.belongsTo(new RunStart(AFTER, false), List.of(plane.announcement())))
        .as("the topics announce the state's own version")
        .isTrue();
  }

  private static List<Announcement> heads(long version) {
    Announcement head = Models.announced(0, version, version);
    return List.of(
        head.withBlocks(
            head.blocks().stream()
                .map(b -> new BlockVersion(b.block(), version, version, b.digest(), AFTER + 1))
                .toList()));
  }
}
