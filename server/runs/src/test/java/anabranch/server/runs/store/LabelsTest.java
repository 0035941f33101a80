// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LabelsTest {
  @Test
  void submissionOfRelease03HasNone() throws IOException {
    byte[] request = "{\"format\": 1, \"task\": \"training\", \"app\": \"risk\"}".getBytes(UTF_8);

    assertThat(Documents.decode("", request, Labels.class)).isEqualTo(new Labels(null, Map.of()));
  }

  @Test
  void limitsCountCharacters() {
    new Labels("\uD83C\uDFE5".repeat(100), Map.of("<b>%s", "")).check();

    assertThatThrownBy(new Labels("a".repeat(101), null)::check)
        .hasMessageContaining("limit is 100");
    assertThatThrownBy(new Labels("a\nb", null)::check).hasMessageContaining("control characters");
    assertThatThrownBy(new Labels(null, Map.of("%d", "\u202E"))::check)
        .hasMessageContaining("tag '%d'");
    assertThatThrownBy(new Labels(null, Map.of(" ", ""))::check)
        .hasMessageContaining("needs a key");
    Map<String, String> many =
        IntStream.range(0, 21).boxed().collect(Collectors.toMap(String::valueOf, any -> ""));
    assertThatThrownBy(new Labels(null, many)::check).hasMessageContaining("at most 20 tags");
  }
}
