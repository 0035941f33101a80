// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.model.Tensor;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A module's tensors in a safetensors file, as {@code safetensors.torch.save_file(
 * module.state_dict(), …)} writes it: what a federation can begin with. The header is read at once,
 * the values when they are asked for.
 */
public final class StateDict {

  /** What the format allows. */
  private static final long MOST_HEADER_BYTES = 100_000_000;

  private static final int VALUES_AT_ONCE = 1 << 18;
  private static final int MOST_NAMES = 8;

  /** What normalisations keep of the batches that they have seen, in PyTorch and Keras. */
  private static final Pattern STATISTICS =
      Pattern.compile(".*(running_?(mean|var)|moving_(mean|variance))", Pattern.CASE_INSENSITIVE);

  private static final ObjectMapper JSON = new ObjectMapper();

  /** The key of the metadata that PyTorch's files have, whatever their tensors are called. */
  private static final String FORMAT = "format";

  private final Path file;
  private final Map<String, Stored> tensors;

  /** Further names of tensors that modules share, and the name of each in {@link #tensors}. */
  private final Map<String, String> aliases;

  private StateDict(Path file, Map<String, Stored> tensors, Map<String, String> aliases) {
    this.file = file;
    this.tensors = tensors;
    this.aliases = aliases;
  }

  /**
   * @param begin of its values in the file
   */
  private record Stored(String dtype, List<Integer> shape, long begin, long end) {}

  /**
   * @param path a safetensors file, or a run folder that contains {@code model.safetensors}
   * @throws IOException if the file cannot be read or is damaged or none of this format
   */
  public static StateDict read(Path path) throws IOException {
    Path file = Files.isDirectory(path) ? path.resolve("model.safetensors") : path;
    try (FileChannel channel = FileChannel.open(file)) {
      long length = channel.size() < Long.BYTES ? -1 : read(channel, 0, Long.BYTES).getLong();
      if (length < 2 || length > MOST_HEADER_BYTES || length > channel.size() - Long.BYTES) {
        throw new IOException(
            file
                + " is not a safetensors file. In Python,"
                + " safetensors.torch.save_file(module.state_dict(), 'weights.safetensors')"
                + " writes one");
      }
      JsonNode header = JSON.readTree(read(channel, Long.BYTES, (int) length).array());
      Map<String, Stored> tensors = new LinkedHashMap<>();
      for (Map.Entry<String, JsonNode> entry : header.properties()) {
        if (!entry.getKey().equals("__metadata__")) {
          tensors.put(
              entry.getKey(),
              stored(entry.getKey(), entry.getValue(), Long.BYTES + length, channel.size()));
        }
      }
      Map<String, String> aliases = aliases(header.path("__metadata__"), tensors.keySet());
      tensors.keySet().removeAll(aliases.keySet());
      return new StateDict(file, tensors, aliases);
    } catch (JacksonException | IllegalArgumentException e) {
      throw new IOException("%s is damaged: %s".formatted(file, e.getMessage()), e);
    }
  }

  /** {@code safetensors.torch.save_model} writes a shared tensor once and notes its other names. */
  private static Map<String, String> aliases(JsonNode metadata, Set<String> names) {
    Map<String, String> aliases = new TreeMap<>();
    for (Map.Entry<String, JsonNode> entry : metadata.properties()) {
      String same = entry.getValue().asText();
      if (names.contains(same) && !same.equals(entry.getKey()) && !entry.getKey().equals(FORMAT)) {
        aliases.put(entry.getKey(), same);
      }
    }
    return aliases;
  }

  private static Stored stored(String name, JsonNode entry, long dataBegin, long fileEnd) {
    String dtype = entry.path("dtype").asText();
    List<Integer> shape = new ArrayList<>();
    entry.path("shape").forEach(axis -> shape.add(axis.intValue()));
    long begin = dataBegin + entry.path("data_offsets").path(0).asLong(-1);
    long end = dataBegin + entry.path("data_offsets").path(1).asLong(-1);
    long values = shape.stream().mapToLong(Integer::longValue).reduce(1, Math::multiplyExact);
    boolean fits =
        FloatType.named(dtype).map(type -> end - begin == values * type.bytes()).orElse(true);
    if (begin < dataBegin || end < begin || end > fileEnd || !fits) {
      throw new IllegalArgumentException(
          "tensor '%s' of type %s and shape %s occupies bytes %d to %d of %d"
              .formatted(name, dtype, shape, begin, end, fileEnd));
    }
    return new Stored(dtype, shape, begin, end);
  }

  private static ByteBuffer read(FileChannel channel, long from, int count) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(count).order(ByteOrder.LITTLE_ENDIAN);
    while (bytes.hasRemaining()) {
      if (channel.read(bytes, from + bytes.position()) < 0) {
        throw new EOFException("the file has become shorter");
      }
    }
    return bytes.flip();
  }

  /**
   * A model of one block with these tensors, by their names, shapes and types. Running statistics,
   * whose names end with {@code running_mean}, {@code running_var}, {@code moving_mean} or {@code
   * moving_variance}, are {@linkplain Role#BUFFER buffers}. What is not floating point, such as
   * {@code num_batches_tracked}, stays with the clients. All else is trained.
   *
   * @param architecture name that goes into the manifest
   * @param ring number of versions that stay on the model topic, at least 2
   * @param local names of more tensors that stay with the clients, {@code *} standing for any
   *     characters
   * @throws IllegalArgumentException if one of {@code local} names no tensor, or none is left
   */
  public ModelManifest manifest(String architecture, int ring, List<String> local) {
    return manifest(architecture, ring, local, Map.of());
  }

  private ModelManifest manifest(
      String architecture, int ring, List<String> local, Map<String, String> settings) {
    List<Pattern> patterns = local.stream().map(this::pattern).toList();
    List<TensorShape> shapes = new ArrayList<>();
    tensors.forEach(
        (name, stored) -> {
          boolean stays =
              FloatType.named(stored.dtype).isEmpty()
                  || patterns.stream().anyMatch(pattern -> pattern.matcher(name).matches());
          Role trained = STATISTICS.matcher(name).matches() ? Role.BUFFER : Role.PARAMETER;
          List<String> others =
              aliases.keySet().stream().filter(alias -> aliases.get(alias).equals(name)).toList();
          shapes.add(
              new TensorShape(
                  name, stored.shape, stays ? Role.LOCAL : trained, stored.dtype, others));
        });
    return Segmenter.manifest(
        architecture, settings, ring, List.of(new BlockShape("model", shapes)));
  }

  /**
   * As {@link #manifest(String, int, List)}, and records the integer and boolean tensors that are
   * not in {@code local}, so that all sites start with the same ones.
   *
   * @param withValues whether their values are published; if not, sites only compare checksums. The
   *     manifest is readable without the key of an encrypted model
   * @throws IOException if the file cannot be read
   */
  public ModelManifest manifestWithFixedTensors(
      String architecture, int ring, List<String> local, boolean withValues) throws IOException {
    List<Pattern> patterns = local.stream().map(this::pattern).toList();
    List<FixedTensors.Entry> shared = new ArrayList<>();
    tensors.forEach(
        (name, stored) -> {
          if (patterns.stream().noneMatch(pattern -> pattern.matcher(name).matches())) {
            shared.add(new FixedTensors.Entry(name, stored.dtype, stored.begin, stored.end));
          }
        });
    try (FileChannel channel = FileChannel.open(file)) {
      return manifest(
          architecture, ring, local, FixedTensors.settings(shared, channel, withValues));
    }
  }

  private Pattern pattern(String local) {
    Pattern pattern = Pattern.compile("\\Q" + local.replace("*", "\\E.*\\Q") + "\\E");
    if (tensors.keySet().stream().noneMatch(name -> pattern.matcher(name).matches())) {
      throw new IllegalArgumentException(
          "%s has no tensor '%s', it has %s".formatted(file, local, some(tensors.keySet())));
    }
    return pattern;
  }

  /**
   * The values for a model, one flat vector a block, in float32.
   *
   * @param initial values of what need not be in the file, since it is no part of the deployed
   *     model; they are overwritten
   * @return {@code initial}
   * @throws IllegalArgumentException if a tensor of the deployed model is missing, another than the
   *     model's is there, or one has another shape; the message names it
   * @throws IOException if the file cannot be read
   */
  public List<float[]> fill(ModelManifest manifest, List<float[]> initial) throws IOException {
    TreeSet<String> unknown = new TreeSet<>(tensors.keySet());
    try (FileChannel channel = FileChannel.open(file)) {
      for (Block block : manifest.blocks()) {
        boolean deployed = manifest.deployedBlocks().contains(block.index());
        for (Tensor tensor : block.tensors()) {
          namesHere(tensor).forEach(unknown::remove);
          if (tensor.role().travels()) {
            boolean needed = deployed && tensor.role() != Role.AUXILIARY;
            Optional<Stored> stored = find(tensor, needed, manifest.architecture());
            if (stored.isPresent()) {
              fill(initial.get(block.index()), tensor, stored.get(), channel);
            }
          }
        }
      }
    }
    if (!unknown.isEmpty()) {
      throw new IllegalArgumentException(
          "%s has tensors that %s does not: %s"
              .formatted(file, manifest.architecture(), some(unknown)));
    }
    return initial;
  }

  /** Names for people: a model may have thousands of tensors. */
  private static String some(Collection<String> names) {
    String first = names.stream().sorted().limit(MOST_NAMES).collect(Collectors.joining(", "));
    return names.size() <= MOST_NAMES
        ? first
        : "%s and %d more".formatted(first, names.size() - MOST_NAMES);
  }

  /** The names that the file has for a tensor: a shared one may go by another than the model's. */
  private List<String> namesHere(Tensor tensor) {
    return Stream.concat(Stream.of(tensor.name()), tensor.aliases().stream())
        .map(name -> aliases.getOrDefault(name, name))
        .filter(tensors::containsKey)
        .toList();
  }

  private Optional<Stored> find(Tensor tensor, boolean needed, String architecture) {
    Stored stored = namesHere(tensor).stream().findFirst().map(tensors::get).orElse(null);
    if (stored == null && needed) {
      throw new IllegalArgumentException(
          "%s has no tensor '%s', which %s needs".formatted(file, tensor.name(), architecture));
    }
    if (stored != null && !stored.shape.equals(tensor.shape())) {
      throw new IllegalArgumentException(
          "tensor '%s' of %s has the shape %s, %s expects %s"
              .formatted(tensor.name(), file, stored.shape, architecture, tensor.shape()));
    }
    return Optional.ofNullable(stored);
  }

  private static void fill(float[] vector, Tensor tensor, Stored stored, FileChannel channel)
      throws IOException {
    FloatType type =
        FloatType.named(stored.dtype)
            .orElseThrow(
                () ->
                    new IllegalArgumentException(
                        "tensor '%s' is of type %s, expected a floating-point type"
                            .formatted(tensor.name(), stored.dtype)));
    for (int done = 0; done < tensor.size(); done += VALUES_AT_ONCE) {
      int count = Math.min(VALUES_AT_ONCE, tensor.size() - done);
      long from = stored.begin + (long) done * type.bytes();
      float[] values = type.decode(read(channel, from, count * type.bytes()).array());
      System.arraycopy(values, 0, vector, tensor.offset() + done, count);
    }
  }
}
