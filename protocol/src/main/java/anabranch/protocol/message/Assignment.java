// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import java.util.List;
import java.util.stream.Stream;

/**
 * Which part of a model a client trains, and with which weights of the terms that belong to it.
 *
 * @param trainBlocks indices of the blocks to train, rising; each at the version that the
 *     announcement names
 * @param holdBlocks indices of the blocks that are needed but not trained, rising
 * @param stage of block-wise training, from 1; 1 when the whole model is trained
 * @param lambda weight λ_t of nHSIC(X; Z) in the loss, 0 when not used
 * @param gamma weight γ_t of nHSIC(Y; Z) in the loss, 0 when not used
 * @param requiredMemoryBytes memory that training takes; clients with less were not drawn
 * @param spans of which a client takes the first that fits into its memory; empty if all train the
 *     same
 */
public record Assignment(
    List<Integer> trainBlocks,
    List<Integer> holdBlocks,
    int stage,
    double lambda,
    double gamma,
    long requiredMemoryBytes,
    List<Span> spans) {

  /** The same for all clients. */
  public Assignment(
      List<Integer> trainBlocks,
      List<Integer> holdBlocks,
      int stage,
      double lambda,
      double gamma,
      long requiredMemoryBytes) {
    this(trainBlocks, holdBlocks, stage, lambda, gamma, requiredMemoryBytes, List.of());
  }

  public Assignment {
    trainBlocks = List.copyOf(trainBlocks);
    holdBlocks = List.copyOf(holdBlocks);
    spans = List.copyOf(spans);
  }

  /**
   * What one client is to train: the first span that fits, or the last if none does, which it then
   * sits out.
   *
   * @param memoryBytes that it gives to training; with 0 it does not say, and trains all
   */
  public Assignment within(long memoryBytes) {
    if (spans.isEmpty() || memoryBytes == 0) {
      return this;
    }
    Span span =
        spans.stream()
            .filter(each -> each.requiredMemoryBytes() <= memoryBytes)
            .findFirst()
            .orElse(spans.get(spans.size() - 1));
    List<Integer> held =
        Stream.concat(trainBlocks.stream(), holdBlocks.stream())
            .filter(block -> !span.trainBlocks().contains(block))
            .sorted()
            .toList();
    return new Assignment(
        span.trainBlocks(), held, stage, lambda, gamma, span.requiredMemoryBytes());
  }
}
