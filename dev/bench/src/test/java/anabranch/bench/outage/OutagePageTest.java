// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OutagePageTest {

  @Test
  void publishedRunsGiveThePublishedPage(@TempDir Path folder) throws IOException {
    new OutagePage(folder, Path.of("../experiments/published/outage")).write();

    Path published = Path.of("../experiments/results/outage.md");
    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(published, Files.readString(folder.resolve("outage.md")));
    }
    assertThat(Files.readAllLines(published))
        .as("%s is outdated; run this test with -Ddocs.write=true", published)
        .isEqualTo(Files.readAllLines(folder.resolve("outage.md")));
  }
}
