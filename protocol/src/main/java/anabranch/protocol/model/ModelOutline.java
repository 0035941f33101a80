// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.model;

import anabranch.protocol.Internal;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The shapes of a model's parameters, in their order. They are known before it is published. */
@Internal
public record ModelOutline(List<Shape> shapes) {

  private static final Pattern SHAPE = Pattern.compile("-?\\d{1,10}(x\\d{1,10}){0,31}");

  /** A layer with more inputs is taken to read pixels or an embedding. */
  private static final int MAX_TABLE_COLUMNS = 512;

  /** Projections that share a matrix, such as the gates of an LSTM. */
  private static final int MAX_FUSED = 4;

  /**
   * @param axes as in PyTorch, where a layer's outputs come first and its inputs second
   * @param isSent false for a frozen or local tensor
   */
  public record Shape(List<Long> axes, boolean isSent) {
    private double size() {
      return axes.stream().mapToDouble(axis -> axis).reduce(1, (a, b) -> a * b);
    }

    private boolean feeds(Shape next) {
      long outputs = axes.get(0);
      long inputs = next.axes.get(1);
      return inputs > 0 && outputs % inputs == 0 && outputs / inputs <= MAX_FUSED;
    }
  }

  /**
   * @param text such as {@code -1000x64,10x64,10}, where a minus marks a tensor that is not sent
   * @throws IllegalArgumentException if it has another form
   */
  public static ModelOutline parse(String text) {
    List<Shape> shapes = new ArrayList<>();
    for (String shape : text.isEmpty() ? new String[0] : text.split(",", -1)) {
      if (!SHAPE.matcher(shape).matches()) {
        throw new IllegalArgumentException(
            "shape %d of the model is malformed".formatted(shapes.size() + 1));
      }
      List<Long> axes = Stream.of(shape.replace("-", "").split("x")).map(Long::valueOf).toList();
      shapes.add(new Shape(axes, !shape.startsWith("-")));
    }
    return new ModelOutline(shapes);
  }

  public static ModelOutline of(ModelManifest manifest) {
    BitSet frozen = FrozenBlocks.of(manifest);
    List<Shape> shapes = new ArrayList<>();
    for (Block block : manifest.blocks()) {
      for (Tensor tensor : block.tensors()) {
        if (tensor.role() != Role.BUFFER) {
          List<Long> axes = tensor.shape().stream().map(Long::valueOf).toList();
          shapes.add(new Shape(axes, tensor.role().travels() && !frozen.get(block.index())));
        }
      }
    }
    return new ModelOutline(shapes);
  }

  /** The number of values in an update. */
  public long sentValues() {
    return (long) shapes.stream().filter(Shape::isSent).mapToDouble(Shape::size).sum();
  }

  /** Whether the first layer is trained, and has so few inputs that they may be a table's. */
  public boolean mayReadTable() {
    List<Shape> embeddings = embeddings();
    return layers().stream()
        .skip(embeddings.size())
        .findFirst()
        .filter(first -> first.isSent && first.axes.size() == 2)
        .map(first -> first.axes.get(1))
        .filter(inputs -> inputs <= MAX_TABLE_COLUMNS)
        .filter(inputs -> embeddings.stream().noneMatch(each -> each.axes.get(1).equals(inputs)))
        .isPresent();
  }

  public boolean trainsEmbedding() {
    return embeddings().stream().anyMatch(Shape::isSent);
  }

  /** The matrices before the first layer. No later one has their rows as its inputs. */
  private List<Shape> embeddings() {
    List<Shape> layers = layers();
    int count = 0;
    while (count + 1 < layers.size()
        && layers.get(count).axes.size() == 2
        && layers.stream().skip(count + 1L).noneMatch(layers.get(count)::feeds)) {
      count++;
    }
    return layers.subList(0, count);
  }

  private List<Shape> layers() {
    return shapes.stream().filter(shape -> shape.axes.size() > 1).toList();
  }
}
