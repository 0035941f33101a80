// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.state;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SpillFileTest {

  private static final int KEYS = 6;

  @TempDir Path folder;

  private record Entry(Object held, float[][] expected) {}

  private record Snapshot(CompletableFuture<Void> writing, List<Entry> entries) {}

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3})
  void snapshotsReadTheirValuesWhateverIsWrittenMeanwhile(int seed) throws Exception {
    Random random = new Random(seed);
    try (SpillFile file = new SpillFile(folder)) {
      List<Entry> state = new ArrayList<>();
      for (int key = 0; key < KEYS; key++) {
        state.add(entry(file, key, random));
      }
      List<Snapshot> open = new ArrayList<>();
      for (int step = 0; step < 2000; step++) {
        int key = random.nextInt(KEYS);
        file.release(state.set(key, entry(file, key, random)).held());
        if (random.nextInt(8) == 0) {
          open.add(new Snapshot(new CompletableFuture<>(), List.copyOf(state)));
          file.snapshotBegan(open.get(open.size() - 1).writing());
        }
        // A savepoint can take longer than the checkpoints after it.
        if (!open.isEmpty() && random.nextInt(6) == 0) {
          Snapshot written = open.remove(random.nextInt(open.size()));
          for (Entry entry : written.entries()) {
            assertThat((float[][]) SpillFile.load(entry.held())).isDeepEqualTo(entry.expected());
          }
          written.writing().complete(null);
        }
      }
    }
    assertThat(folder).isEmptyDirectory();
  }

  @Test
  void fileDoesNotGrowWithRounds() throws Exception {
    try (SpillFile file = new SpillFile(folder)) {
      Object held = file.spill(new float[100]);
      for (int round = 0; round < 50; round++) {
        CompletableFuture<Void> writing = new CompletableFuture<>();
        file.snapshotBegan(writing);
        Object replaced = held;
        held = file.spill(new float[100]);
        file.release(replaced);
        writing.cancel(true);
      }
      assertThat(file.size()).isEqualTo(2 * 400);
    }
  }

  @Test
  void interruptedSnapshotLeavesTheFileOpen() throws Exception {
    try (SpillFile file = new SpillFile(folder)) {
      Object held = file.spill(new float[] {-0f, Float.MIN_VALUE});
      Thread.currentThread().interrupt();
      try {
        SpillFile.load(held);
      } finally {
        Thread.interrupted();
      }
      assertThat((float[]) SpillFile.load(held)).containsExactly(-0f, Float.MIN_VALUE);
    }
  }

  private static Entry entry(SpillFile file, int key, Random random) throws Exception {
    float[][] arrays = new float[key % 3][3 + key % 2];
    for (float[] array : arrays) {
      for (int i = 0; i < array.length; i++) {
        array[i] = random.nextFloat();
      }
    }
    return new Entry(file.spill(arrays), arrays);
  }
}
