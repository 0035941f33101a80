// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Keeps the source files shown in {@code docs/extending.md} equal to the compiled ones. With {@code
 * -Ddocs.write=true} it updates the page.
 */
@Tag("manual")
class ExtendingPageTest {

  private static final Path PAGE = Repository.ROOT.resolve("docs/extending.md");

  /** A link to a file in a line of its own, and the code behind it. */
  private static final Pattern FILE =
      Pattern.compile("(?m)^\\[`[^`]+`]\\(\\.\\./([^)]+)\\):\\n\\n```java\\n((?s:.*?))```$");

  @Test
  void filesAreShownAsTheyAre() throws IOException {
    String expected =
        FILE.matcher(Files.readString(PAGE))
            .replaceAll(shown ->
                Matcher.quoteReplacement(
                    shown.group().replace(shown.group(2), code(shown.group(1)))));
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(PAGE, expected);
    }

    assertThat(Files.readString(PAGE))
        .as(
            "run mvn test -pl dev/cluster-test -am -Dtest=ExtendingPageTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(expected);
  }

  /** Without licence, package and imports. */
  private static String code(String file) {
    try {
      String source = Files.readString(Repository.ROOT.resolve(file));
      return source.substring(source.indexOf("\n/**") + 1);
    } catch (IOException e) {
      throw new IllegalStateException(file + " is shown and not there", e);
    }
  }
}
