// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.model.Stage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/**
 * A model of no use but with everything that matters: a block of three segments, one with a buffer,
 * and a tiny one.
 *
 * @param manifest six segments in three blocks
 * @param initial the values of version 0, one vector a block
 */
public record RecordedModel(ModelManifest manifest, List<float[]> initial) {

  private static final int RING = 4;
  private static final long SEED = 20;

  /** 301,440, 50,200 and 40 elements. */
  public static final RecordedModel THREE_BLOCKS = threeBlocks();

  private static RecordedModel threeBlocks() {
    ModelManifest manifest = Segmenter.manifest("none", Map.of(), RING, shapes());
    return new RecordedModel(
        manifest, manifest.blocks().stream().map(block -> values(manifest, block)).toList());
  }

  private static List<BlockShape> shapes() {
    return List.of(
        new BlockShape(
            "body",
            List.of(
                tensor("body.weight", Role.PARAMETER, 640, 470),
                tensor("body.bias", Role.PARAMETER, 640))),
        new BlockShape(
            "norm",
            List.of(
                tensor("norm.weight", Role.PARAMETER, 200, 250),
                tensor("norm.mean", Role.BUFFER, 200))),
        new BlockShape(
            "head",
            List.of(
                tensor("head.weight", Role.PARAMETER, 10, 3),
                tensor("head.bias", Role.PARAMETER, 10))));
  }

  /** The same, trained in stages of which the last trains what the one before did as well. */
  public RecordedModel inThreeStages() {
    ModelManifest staged =
        new ModelManifest(
            manifest.architecture(),
            manifest.settings(),
            manifest.ring(),
            manifest.blocks(),
            manifest.segments(),
            List.of(
                new Stage(List.of(0), List.of()),
                new Stage(List.of(1), List.of(0)),
                new Stage(List.of(1, 2), List.of(0))));
    return new RecordedModel(staged, initial);
  }

  /** The same with a fourth block, so large that the job keeps values in a file. */
  public RecordedModel withIdleBlock() {
    List<BlockShape> blocks = new ArrayList<>(shapes());
    blocks.add(new BlockShape("idle", List.of(tensor("idle.weight", Role.PARAMETER, 3000, 3000))));
    ModelManifest larger = Segmenter.manifest("none", Map.of(), RING, blocks);
    return new RecordedModel(
        larger, larger.blocks().stream().map(block -> values(larger, block)).toList());
  }

  private static TensorShape tensor(String name, Role role, Integer... shape) {
    return new TensorShape(name, List.of(shape), role);
  }

  private static float[] values(ModelManifest manifest, Block block) {
    float[] values = new float[block.size()];
    for (Segment segment : manifest.segmentsOf(block.index())) {
      SplittableRandom random = new SplittableRandom(SEED + segment.index());
      for (int i = 0; i < segment.length(); i++) {
        values[segment.offset() + i] = (float) (random.nextDouble() - 0.5);
      }
    }
    return values;
  }
}
