// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Topic;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

/** State of one release that another one reads. */
class LayoutTest {

  /** As a release has it. */
  public sealed interface Today {
    record Step(int segment) implements Today {}

    record Wait(long until) implements Today {}
  }

  /** As the next one has it. */
  public sealed interface Tomorrow {
    record Skip(int segments) implements Tomorrow {}

    record Step(int segment, String reason, double scale, List<Integer> blocks)
        implements Tomorrow {}
  }

  /** A record before its optional numbers were added. */
  public record Plain(int segment) {}

  /** The same afterwards. */
  public record Bounded(int segment, Long samples, Double clip, Integer steps) {}

  /** What no layout is known for. */
  public record Unwritable(Thread thread) {}

  private static <T> byte[] write(Class<T> type, T value) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    Layout.of(type).write(value, new DataOutputStream(bytes));
    return bytes.toByteArray();
  }

  private static <T> T read(Class<T> type, byte[] bytes) throws IOException {
    return Layout.of(type).read(new DataInputStream(new ByteArrayInputStream(bytes)));
  }

  @Test
  void whatOlderStateLacksIsZeroOrEmptyOrNull() throws IOException {
    byte[] older = write(Today.class, new Today.Step(7));

    assertThat(read(Tomorrow.class, older)).isEqualTo(new Tomorrow.Step(7, null, 0, List.of()));
  }

  @Test
  void boxedNumberThatOlderStateLacksIsNull() throws IOException {
    assertThat(read(Bounded.class, write(Plain.class, new Plain(7))))
        .isEqualTo(new Bounded(7, null, null, null));
  }

  @Test
  void stateOfANewerReleaseIsRefusedWithTheReason() throws IOException {
    byte[] longer = write(Tomorrow.class, new Tomorrow.Step(7, "late", 1, List.of(2)));
    byte[] unknown = write(Tomorrow.class, new Tomorrow.Skip(7));

    assertThatThrownBy(() -> read(Today.class, longer))
        .isInstanceOf(IOException.class)
        .hasMessage("Step has 1 components, not 4: state written by a newer release");
    assertThatThrownBy(() -> read(Today.class, unknown))
        .isInstanceOf(IOException.class)
        .hasMessage("a Today of an unknown name: state written by a newer release");
  }

  @Test
  void typeThatCannotBeWrittenIsRefusedBeforeAnythingIs() {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> Layout.of(Unwritable.class))
        .withMessage("no layout is known for java.lang.Thread");
  }

  /** Key groups and heap maps rest on it, in every JVM alike. */
  @Test
  void hashOfARecordIdDoesNotDependOnTheJvm() {
    assertThat(new RecordId(Topic.MODEL, 5, 7, 0).hashCode()).isEqualTo((2 * 31 + 5) * 31 + 7);
  }
}
