// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Static checks of the image build; no test runs it. */
class DockerfileTest {

  @Test
  void contextIsAnAllowListOfWhatTheDockerfileCopies() throws IOException {
    List<String> rules = read(".dockerignore").lines().filter(l -> !l.matches("#.*|")).toList();
    List<String> allowed =
        rules.stream().filter(rule -> rule.startsWith("!")).map(r -> r.substring(1)).toList();

    assertThat(rules).startsWith("*").contains("**/runs", "**/*.invite", "**/*.key", "**/*.pem");
    assertThat(copied(read("deploy/Dockerfile")))
        .hasSameElementsAs(
            allowed.stream().filter(path -> !path.startsWith("server/runs/")).toList());
    assertThat(rules)
        .containsSubsequence("**/runs", "!server/runs/pom.xml", "!server/runs/src", "**/*.invite");
    assertThat(allowed).allMatch(path -> Files.exists(Repository.ROOT.resolve(path)));
  }

  @Test
  void mavenStageHasEveryModuleAndNoConfiguration() throws IOException {
    String dockerfile = read("deploy/Dockerfile");
    List<String> sources = copied(dockerfile.substring(0, dockerfile.lastIndexOf("mvn ")));

    assertThat(sources).doesNotContain(".", "deploy").noneMatch(path -> path.endsWith(".yaml"));
    assertThat(Pattern.compile("<module>(.+)</module>").matcher(read("pom.xml")).results())
        .isNotEmpty()
        .allMatch(module -> sources.stream().anyMatch((module.group(1) + "/pom.xml")::startsWith));
  }

  /** The paths that {@code COPY} instructions take from the build context. */
  private static List<String> copied(String dockerfile) {
    return dockerfile
        .lines()
        .filter(line -> line.startsWith("COPY ") && !line.contains("--from="))
        .map(line -> line.substring("COPY ".length(), line.lastIndexOf(' ')))
        .flatMap(sources -> Stream.of(sources.split(" ")))
        .filter(word -> !word.startsWith("--"))
        .toList();
  }

  private static String read(String file) throws IOException {
    return Files.readString(Repository.ROOT.resolve(file));
  }
}
