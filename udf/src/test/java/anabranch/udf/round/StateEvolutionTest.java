// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.Contribution;
import anabranch.udf.message.Fields;
import anabranch.udf.round.section.StateSections;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.Models;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A later release adds a section, and a field to every section, to state from an open round. */
class StateEvolutionTest {

  /** The format number and the time of the snapshot. */
  private static final int HEADER = Integer.BYTES + Long.BYTES;

  private final ControlPlane plane = ControlPlane.running(policy().build(), "a", "b");

  private static Map<String, byte[]> sectionsOf(ControlPlane.Snapshot snapshot) throws IOException {
    DataInputStream in = new DataInputStream(new ByteArrayInputStream(snapshot.state().toArray()));
    in.skipNBytes(HEADER);
    return StateSections.split(in);
  }

  private static ControlPlane.Snapshot with(
      ControlPlane.Snapshot snapshot, Map<String, byte[]> sections) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    out.write(snapshot.state().toArray(), 0, HEADER);
    out.writeInt(sections.size());
    for (Map.Entry<String, byte[]> section : sections.entrySet()) {
      out.writeUTF(section.getKey());
      Fields.writeArray(section.getValue(), out);
    }
    return new ControlPlane.Snapshot(Bytes.of(bytes.toByteArray()), snapshot.clients());
  }

  @Test
  void thisReleaseCompletesTheRoundAndKeepsTheNewSection() throws IOException {
    plane.answer("a");
    ControlPlane.Snapshot snapshot = plane.snapshot();
    Map<String, byte[]> later = sectionsOf(snapshot);
    later.replaceAll((name, bytes) -> Arrays.copyOf(bytes, bytes.length + Long.BYTES));
    later.put("later-feature", new byte[] {4, 2});

    plane.restore(with(snapshot, later));
    plane.coordinator().resumeAfterRestore(plane.now());
    plane.answer("b");

    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::clientId)
        .containsExactly("a", "b");
    assertThat(sectionsOf(plane.snapshot())).containsEntry("later-feature", new byte[] {4, 2});
  }

  @Test
  void stateFromBeforeASectionExistedOpensWithItsDefault() throws IOException {
    plane.answer("a");
    ControlPlane.Snapshot snapshot = plane.snapshot();
    Map<String, byte[]> earlier = sectionsOf(snapshot);
    assertThat(earlier.remove("traffic")).isNotNull();

    plane.restore(with(snapshot, earlier));
    plane.coordinator().resumeAfterRestore(plane.now());
    assertThat(plane.gauges().get("bytesIn").get().longValue()).isZero();
    plane.answer("b");

    assertThat(plane.lastReport().contributions())
        .extracting(Contribution::clientId)
        .containsExactly("a", "b");
  }

  @Test
  void stateThatIsCutShortAnywhereIsRefused() {
    plane.answer("a");
    byte[] whole = plane.snapshot().state().toArray();
    for (int length = 0; length < whole.length; length++) {
      byte[] cut = Arrays.copyOf(whole, length);
      assertThatThrownBy(() -> CoordinatorState.read(Models.MANIFEST, cut))
          .isInstanceOf(IOException.class);
    }
  }
}
