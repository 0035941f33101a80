// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FlinkPathsTest {

  @TempDir Path folder;

  @ParameterizedTest
  @ValueSource(strings = {"FL study", "FL%20study", "100%", "a#b?c", "'a' \"b\"", "a,b;c+[d]"})
  void flinkCreatesTheFolderThatWasMeant(String name) throws IOException {
    Path meant = folder.resolve(name);
    var forFlink = new org.apache.flink.core.fs.Path(FlinkPaths.of(meant));

    forFlink.getFileSystem().mkdirs(forFlink);

    assertThat(meant).isDirectory();
    assertThat(FlinkPaths.toLocal(FlinkPaths.of(meant))).isEqualTo(meant);
  }

  @Test
  void backslashIsRefused() {
    assertThatThrownBy(() -> FlinkPaths.of(folder.resolve("a\\b")))
        .hasMessageContaining("backslash");
  }
}
