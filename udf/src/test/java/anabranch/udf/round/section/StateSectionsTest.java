// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.section;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StateSectionsTest {
  private static final class Counter implements StateSection {
    private final String name;
    private final int writtenFields;
    private long value;

    Counter(String name, long value, int writtenFields) {
      this.name = name;
      this.value = value;
      this.writtenFields = writtenFields;
    }

    @Override
    public String name() {
      return name;
    }

    @Override
    public void write(DataOutput out) throws IOException {
      for (int field = 0; field < writtenFields; field++) {
        out.writeLong(value + field);
      }
    }

    @Override
    public void read(DataInputStream in) throws IOException {
      value = in.readLong();
    }
  }

  private static StateSections of(Counter... counters) {
    StateSections sections = new StateSections();
    for (Counter counter : counters) {
      long value = counter.value;
      counter.value = Long.MIN_VALUE;
      sections.add(counter);
      counter.value = value;
    }
    return sections;
  }

  private static void copy(StateSections from, StateSections to) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    from.write(new DataOutputStream(bytes));
    to.read(
        StateSections.split(new DataInputStream(new ByteArrayInputStream(bytes.toByteArray()))),
        () -> true);
  }

  @Test
  void missingSectionKeepsItsDefaultAndAppendedFieldsAreIgnored() throws IOException {
    Counter stored = new Counter("a", 0, 1);
    Counter missing = new Counter("b", -1, 1);
    copy(of(new Counter("a", 7, 3)), of(stored, missing));
    assertThat(stored.value).isEqualTo(7);
    assertThat(missing.value).isEqualTo(-1);
  }

  @Test
  void unknownSectionSurvivesADowngrade() throws IOException {
    StateSections older = of(new Counter("a", 0, 1));
    copy(of(new Counter("a", 7, 1), new Counter("b", 9, 1)), older);
    Counter upgraded = new Counter("b", 0, 1);
    copy(older, of(upgraded));
    assertThat(upgraded.value).isEqualTo(9);
  }

  @Test
  void truncatedSectionIsNamed() {
    assertThatThrownBy(() -> of(new Counter("a", 0, 1)).read(Map.of("a", new byte[7]), () -> true))
        .hasMessageContaining("section 'a'");
  }
}
