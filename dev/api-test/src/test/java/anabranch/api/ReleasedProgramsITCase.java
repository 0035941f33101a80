// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.local.LocalFederation;
import java.lang.reflect.Method;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Clients, an embedded job and settings written for release 7e029bc complete a round. */
class ReleasedProgramsITCase {

  @Test
  void roundGivesTheWeightedMeanTimesTheServerLearningRate(@TempDir Path classes) throws Exception {
    Random random = new Random(1);
    float[][] rows = new float[50][24];
    for (float[] row : rows) {
      for (int i = 0; i < row.length; i++) {
        row[i] = (float) random.nextGaussian();
      }
    }
    int[] labels = random.ints(rows.length, 0, 2).toArray();
    List<String> events = new CopyOnWriteArrayList<>();

    try (URLClassLoader programs = Programs.compile(classes);
        LocalFederation topics =
            LocalFederation.of("federation=clinics").withoutModel().prepare()) {
      Class<?> program = programs.loadClass("anabranch.client.example.Federated");
      float[] model =
          (float[])
              program
                  .getMethod("run", String.class, float[][].class, int[].class, List.class)
                  .invoke(null, topics.connection().bootstrapServers(), rows, labels, events);

      Method alone = program.getMethod("alone", float[][].class, int[].class, boolean.class);
      float[] split = (float[]) alone.invoke(null, rows, labels, true);
      float[] whole = (float[]) alone.invoke(null, rows, labels, false);
      float[] expected = new float[25];
      for (int i = 0; i < expected.length; i++) {
        expected[i] = 0.5f * (45 * split[i] + 50 * 2 + 50 * whole[i]) / 145;
      }
      assertThat(model).containsExactly(expected, within(1e-6f));
      assertThat(events).containsExactly("sat out [0] in stage 1");
    }
  }
}
