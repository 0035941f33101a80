// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Topic;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.version.ModelLoad;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A model of 10^9 parameters: what is done for each segment must not walk through all of them. */
class LargeModelTest {

  private static final int BLOCKS = 64;
  private static final int SEGMENTS_OF_BLOCK = 120;
  private static final ModelManifest MANIFEST = manifest();
  private static final Digest DIGEST = Digest.of(new byte[Digest.LENGTH]);

  @Test
  void loadLooksUpEachSegmentAFewTimes() {
    ModelLoad load = new ModelLoad(MANIFEST, List.of(announcement()));
    CountingMap<?, ?> found = CountingMap.replacing(load, "found");

    for (Segment segment : MANIFEST.segments()) {
      assertThat(load.newestIfWhole()).isNull();
      assertThat(load.take(loaded(segment))).isTrue();
    }

    assertThat(load.newestIfWhole()).isNotNull();
    long segments = MANIFEST.segments().size();
    assertThat(found.visits()).isBetween(segments, 5 * segments);
  }

  /** A search through the manifest would have to copy what it finds. */
  @Test
  void segmentsOfABlockAreAViewOfTheManifest() {
    assertThat(MANIFEST.segmentsOf(BLOCKS - 1))
        .hasSize(SEGMENTS_OF_BLOCK)
        .hasSameClassAs(MANIFEST.segments().subList(0, SEGMENTS_OF_BLOCK));
  }

  private static RecordHeader.Loaded loaded(Segment segment) {
    RecordId id = new RecordId(Topic.MODEL, 0, segment.index(), 0);
    return new RecordHeader.Loaded(id, segment.index(), 1, DIGEST);
  }

  private static Announcement announcement() {
    Digest ofBlock = Digest.ofBlock(Collections.nCopies(SEGMENTS_OF_BLOCK, DIGEST));
    return new Announcement(
        "large",
        0,
        1,
        1,
        DIGEST,
        IntStream.range(0, BLOCKS).mapToObj(b -> new BlockVersion(b, 1, 1, ofBlock, 0)).toList(),
        Announcement.State.RUNNING,
        "",
        null,
        null);
  }

  private static ModelManifest manifest() {
    List<Integer> shape = List.of(SEGMENTS_OF_BLOCK, Segment.MAX_LENGTH);
    return Segmenter.manifest(
        "large",
        Map.of(),
        4,
        IntStream.range(0, BLOCKS)
            .mapToObj(b -> new BlockShape("b" + b, List.of(tensor("w" + b, shape))))
            .toList());
  }

  private static TensorShape tensor(String name, List<Integer> shape) {
    return new TensorShape(name, shape, Role.PARAMETER);
  }
}
