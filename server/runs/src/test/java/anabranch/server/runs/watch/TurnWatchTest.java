// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.Digest;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.sums.SumRecord;
import anabranch.protocol.sums.SumTopics;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TurnWatchTest {
  private static final Bytes FIRST = sum(new byte[Digest.LENGTH], 7);
  private static final Bytes SECOND = sum(ExactSum.digest(FIRST).toBytes(), 8);
  private static final Bytes THIRD = sum(ExactSum.digest(SECOND).toBytes(), 9);

  @TempDir Path folder;
  private Run run;

  private static Bytes sum(byte[] previous, int value) {
    ByteBuffer record = ByteBuffer.allocate(48).order(ByteOrder.LITTLE_ENDIAN);
    return Bytes.of(record.put(previous).putInt(1).putInt(2).putInt(value).array());
  }

  @BeforeEach
  void store() throws IOException {
    run = TestRuns.store(new RunStore(folder), 1, List.of("east"), Map.of("sharesJob", true));
  }

  /** The third sum is the run's last. */
  private TurnWatch turn(int first, Bytes... sums) throws IOException {
    TurnWatch turn = new TurnWatch(StoredSums.read(run), () -> false);
    turn.take(SumRecord.start(turn.id(), first, 1, Map.of()));
    for (int i = 0; i < sums.length; i++) {
      turn.take(SumRecord.sum(turn.id(), first + i, 1, first + i == 2, false, sums[i]));
    }
    return turn;
  }

  @Test
  void fileThatIsCutAnywhereIsCompletedByTheNextTurn() throws IOException {
    turn(0, FIRST, SECOND, THIRD);
    byte[] whole = Files.readAllBytes(run.sums());
    for (int size = "anabranch sums 1\n".length(); size <= whole.length; size += 5) {
      Files.write(run.sums(), Arrays.copyOf(whole, size));
      Files.delete(run.folder().resolve("ending.json"));
      int stored = turn(0).in(new SumTopics("job"), null).stored();

      TurnWatch next =
          turn(stored, Arrays.copyOfRange(new Bytes[] {FIRST, SECOND, THIRD}, stored, 3));

      assertThat(next.end().resultNow().state()).isEqualTo(RunStatus.State.FINISHED);
      assertThat(run.sums()).hasBinaryContent(whole);
    }
  }

  @Test
  void completeRunNeedsNoFurtherTurn() throws IOException {
    turn(0, FIRST, SECOND);
    assertThat(turn(0).end()).isNotDone();
    turn(0, FIRST, SECOND, THIRD);

    assertThat(turn(0).end().resultNow().state()).isEqualTo(RunStatus.State.FINISHED);
    assertThat(StoredSums.read(run).newest()).isEqualTo(ExactSum.digest(THIRD));
  }

  @Test
  void secondValueOfASumSuspendsTheRunAndIsNotStored() throws IOException {
    turn(0, FIRST, SECOND);

    TurnWatch next = turn(1, sum(ExactSum.digest(FIRST).toBytes(), 80), THIRD);

    assertThat(next.end().resultNow().state()).isEqualTo(RunStatus.State.FAILED);
    assertThat(StoredSums.read(run).newest()).isEqualTo(ExactSum.digest(SECOND));
  }
}
