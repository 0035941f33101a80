// SPDX-License-Identifier: Apache-2.0
package anabranch.training.memory;

import anabranch.protocol.model.ModelManifest;
import anabranch.training.model.ModelDefinition;
import java.util.ArrayList;
import java.util.List;

/**
 * Tells a manifest what training takes: of the deployed model, and of each span of adjacent blocks.
 */
public final class SpanCosts {

  /** Spans are as many as the square of these; more blocks go together. */
  private static final int MOST_PARTS = 16;

  private SpanCosts() {}

  /**
   * The manifest of a network with its spans. The last block, the classifier, is part of each: it
   * takes little, and has to follow what the others become. A network with layers of a user's own
   * has none.
   *
   * @param ring number of versions that stay on the topic, at least 2
   */
  public static ModelManifest manifest(ModelDefinition model, int ring) {
    ModelManifest manifest = model.manifest(ring);
    List<Integer> blocks = manifest.deployedBlocks();
    int body = blocks.size() - 1;
    int parts = Math.min(body, MOST_PARTS);
    List<List<Integer>> spans = new ArrayList<>();
    for (int from = 0; from < parts; from++) {
      for (int to = parts; to > from; to--) {
        List<Integer> span =
            new ArrayList<>(blocks.subList(from * body / parts, to * body / parts));
        span.add(blocks.get(body));
        spans.add(span);
      }
    }
    spans.add(List.of(blocks.get(body)));
    try {
      return manifest.withSpans(
          spans.stream()
              .map(span -> MemoryNeed.cost(span, MemoryEstimate.ofSpan(model, span)))
              .toList());
    } catch (IllegalArgumentException e) {
      // Nobody knows the memory of its layers.
      return manifest;
    }
  }
}
