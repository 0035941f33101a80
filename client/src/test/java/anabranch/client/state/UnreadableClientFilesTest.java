// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import anabranch.client.invitation.Invitation;
import anabranch.client.protection.PrivacyFloor;
import anabranch.client.protection.Protector;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.ModelKey;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Newer or damaged files at a site give one clear error and are not changed. */
class UnreadableClientFilesTest {

  private static final Path FIXTURES = ReleasedClientFilesTest.FIXTURES;
  private static final String NEWER = "was written by a newer release";

  @TempDir Path directory;
  private long session;

  @BeforeEach
  void copyState() throws IOException {
    try (Stream<Path> files = Files.list(FIXTURES.resolve("state"))) {
      for (Path file : files.toList()) {
        Files.copy(file, directory.resolve(file.getFileName()));
      }
    }
    Files.copy(FIXTURES.resolveSibling("e8369d43/run.json"), directory.resolve("run.json"));
    session = open();
  }

  private long open() {
    try (ClientState state = ClientState.open(directory, "demo", "ann")) {
      new Protector(PrivacyFloor.of(Protection.PLAIN, null, null), null, directory);
      return state.session();
    }
  }

  private String read(String name) throws IOException {
    return Files.readString(directory.resolve(name), StandardCharsets.ISO_8859_1);
  }

  private Map<String, String> contents() throws IOException {
    Map<String, String> contents = new TreeMap<>();
    for (String name : directory.toFile().list()) {
      contents.put(name, read(name));
    }
    return contents;
  }

  /** The error while a file has this content. Nothing changes, and the repaired directory opens. */
  private String refusal(String name, String content) throws IOException {
    String intact = read(name);
    Files.writeString(directory.resolve(name), content, StandardCharsets.ISO_8859_1);
    Map<String, String> before = contents();
    Throwable failure = catchThrowable(this::open);

    assertThat(failure).isInstanceOfAny(StateException.class, UncheckedIOException.class);
    assertThat(contents()).isEqualTo(before);
    Files.writeString(directory.resolve(name), intact, StandardCharsets.ISO_8859_1);
    assertThat(open()).isEqualTo(session);
    return failure.getMessage();
  }

  @ParameterizedTest
  @ValueSource(strings = {"\"session\"", "\"planId\"", "\"whenLost\""})
  void unknownFieldAtAnyDepthIsReportedAsNewer(String neighbor) throws IOException {
    String newer = read("state.json").replace(neighbor, "\"shards\" : 2, " + neighbor);

    assertThat(refusal("state.json", newer)).contains(NEWER, "'shards'").doesNotContain("damaged");
  }

  @Test
  void newerFormatsAreReportedAsNewer() throws IOException {
    assertThat(refusal("state.json", "{\"format\": 7}")).contains(NEWER, "format 7");
    assertThat(refusal("run.json", "{\"format\": 2}")).contains(NEWER, "format 2");
    assertThat(refusal("releases", read("releases") + "\nformat 2;\nlaplace 0.5;"))
        .contains(NEWER, "format 2");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"state.json", "run.json", "update-0000000000000002.records", "residual-1-a.f32"})
  void damagedFileIsNamed(String name) throws IOException {
    String intact = read(name);
    for (String content : List.of("", "null", "[]", intact.substring(0, intact.length() / 2))) {
      assertThat(refusal(name, content)).contains(name + " is damaged");
    }
  }

  @Test
  void damagedJournalNamesTheLine() throws IOException {
    assertThat(refusal("releases", "\n1.0 2.0 1.0;\n1.0 2.x 1.0;")).contains("line 3 of");
  }

  @Test
  void remedyForDamageKeepsThePrivacyJournal() throws IOException {
    String journal = read("releases");

    assertThat(refusal("residual-1-a.f32", ""))
        .contains("delete " + directory.resolve("state.json"));
    Files.delete(directory.resolve("state.json"));
    assertThat(open()).isNotEqualTo(session);
    assertThat(read("releases")).isEqualTo(journal);
  }

  @Test
  void stateOfAPythonClientIsNotCalledNewer() throws IOException {
    String python = Files.readString(Path.of("../python/tests/fixtures/42278f1d/state/state.json"));

    assertThat(refusal("state.json", python)).contains("Python client");
  }

  @Test
  void newerKeyAndInvitationAreNotCalledDamaged() throws IOException {
    Path key =
        Files.writeString(
            directory.resolve("model.key"),
            Files.readString(FIXTURES.resolve("lwe.key"))
                .replace("model key", "model key, format 2"));
    Path invitation =
        Files.writeString(
            directory.resolve("ann.invite"),
            Files.readString(FIXTURES.resolve("ann.invite"))
                .replace("\"sasl.username\"", "\"ssl.crl.pem\": \"\", \"sasl.username\""));

    assertThatThrownBy(() -> ModelKey.read(key)).hasMessageContaining(NEWER);
    assertThatThrownBy(() -> Invitation.read(invitation))
        .hasMessageContainingAll("ssl.crl.pem", "newer release")
        .hasMessageNotContaining("damaged");
  }

  @Test
  void releasedTrainingProgressOpens() throws IOException {
    Files.copy(FIXTURES.resolve("training.progress"), directory.resolve("training.progress"));

    try (StateDirectory files = StateDirectory.open(directory);
        DataInputStream kept = files.progress("ann plan 2").kept().orElseThrow()) {
      assertThat(kept.readUTF()).isEqualTo("epochs");
      assertThat(kept.readInt()).isEqualTo(3);
    }
  }
}
