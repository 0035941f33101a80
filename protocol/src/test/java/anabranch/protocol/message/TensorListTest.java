// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.avro.Records;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.TensorIndex;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** A stored manifest with a frozen block, and an update with a tensor list. Python wrote both. */
class TensorListTest {

  private static final Path FIXTURES = Path.of("src/test/resources/tensor-lists");

  @Test
  void storedListNamesTheLastElementOfTheTrainedBlock() throws Exception {
    ModelManifest manifest =
        Records.decodeModelManifest(Files.readAllBytes(FIXTURES.resolve("ModelManifest.bin")));
    ClientUpdate update =
        Records.decodeClientUpdate(Files.readAllBytes(FIXTURES.resolve("ClientUpdate.bin")));

    TensorList list = TensorList.in(update, manifest);
    int segment = TensorList.segmentsOf(update).get(0).segment();
    TensorIndex index = new TensorIndex(manifest);

    assertThat(FrozenBlocks.of(manifest).stream()).containsExactly(0);
    assertThat(list.assigned()).containsExactly(0, 1);
    assertThat(index.segmentsOf(list.trained()).stream()).containsExactly(segment);
    assertThat(index.runsOutside(segment, list.trained())).containsExactly(0, 4400);
  }
}
