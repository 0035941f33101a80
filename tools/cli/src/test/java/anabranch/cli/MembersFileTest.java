// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MembersFileTest {

  private static final String NORTH = "a1".repeat(32);
  private static final String SOUTH = "b2".repeat(32);
  private static final String TIME = "2026-03-01T08:00:00Z";

  @TempDir private Path folder;

  @ParameterizedTest
  @ValueSource(
      strings = {
        "north %s\nsouth %s",
        "\uFEFFnorth %s\r\nsouth %s\r\n\r\n",
        "# wards\nnorth %s # second floor\n\n\tsouth\t%s\t\n",
        "north %S\rsouth\u00a0%S",
        "Client,Key\n\"north\",\"%s\"\nsouth; %s;\n",
      })
  void ordinaryFormsReadLikeTheCleanFile(String form) throws IOException {
    MembersFile file = read(form.formatted(NORTH, SOUTH));

    assertThat(file.keys()).isEqualTo(Map.of("north", NORTH, "south", SOUTH));
    assertThat(file.warnings()).isEmpty();
  }

  @Test
  void listingThatPowerShellRedirectedHasAllButTheRevoked() throws IOException {
    TextTable table = new TextTable("client", "key", "enrolled", "revoked", "max samples");
    table.row("north", NORTH, TIME, "", "");
    table.row("south", SOUTH, TIME, "", 500);
    table.row("east", "c3".repeat(32), TIME, TIME, "");
    table.row("west", "d4".repeat(32), TIME, TIME, 500);
    StringWriter text = new StringWriter();
    table.print(new PrintWriter(text));
    Path path = Files.writeString(folder.resolve("m"), "\uFEFF" + text, StandardCharsets.UTF_16LE);

    MembersFile file = MembersFile.read(path);

    assertThat(file.keys()).isEqualTo(Map.of("north", NORTH, "south", SOUTH));
    assertThat(file.warnings())
        .containsExactly(
            path + ", line 4 is ignored: east is revoked",
            path + ", line 5 is ignored: west is revoked");
  }

  @Test
  void everyUnusedLineIsReported() throws IOException {
    MembersFile file =
        read(
            String.join(
                "\n",
                "north " + SOUTH,
                "south " + SOUTH.substring(1),
                SOUTH,
                "east " + SOUTH + " left in March",
                "north " + NORTH));

    assertThat(file.keys()).isEqualTo(Map.of("north", NORTH));
    assertThat(file.warnings())
        .satisfiesExactly(
            line -> assertThat(line).contains("line 2", "key of south must be 64 hexadecimal"),
            line -> assertThat(line).contains("line 3", "expected a client name"),
            line -> assertThat(line).contains("line 4", "start a comment with #"),
            line -> assertThat(line).contains("line 5 replaces an earlier key of north"));
  }

  private MembersFile read(String text) throws IOException {
    return MembersFile.read(Files.writeString(folder.resolve("members.txt"), text));
  }
}
