// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** Reads the header of one safetensors file. */
final class SafetensorsReader {

  static final String HOW_TO_SAVE =
      "In Python, safetensors.torch.save_file(module.state_dict(), 'weights.safetensors') writes one";

  /** What the format allows. */
  private static final long MOST_HEADER_BYTES = 100_000_000;

  private static final ObjectMapper JSON = new ObjectMapper();

  /** The key of the metadata that PyTorch's files have, whatever their tensors are called. */
  private static final String FORMAT = "format";

  /** How a Git LFS pointer begins, in place of the header's length. */
  private static final ByteBuffer LFS_POINTER =
      ByteBuffer.wrap("version ".getBytes(StandardCharsets.US_ASCII));

  private SafetensorsReader() {}

  static Checkpoint read(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file)) {
      ByteBuffer first = channel.size() < Long.BYTES ? null : read(channel, 0, Long.BYTES);
      if (LFS_POINTER.equals(first)) {
        throw new IOException(
            file + " is a Git LFS pointer: download the weights with 'git lfs pull'");
      }
      long length = first == null ? -1 : first.getLong();
      if (length < 2 || length > MOST_HEADER_BYTES || length > channel.size() - Long.BYTES) {
        throw new IOException(file + " is not a safetensors file. " + HOW_TO_SAVE);
      }
      JsonNode header = JSON.readTree(read(channel, Long.BYTES, (int) length).array());
      Map<String, StoredTensor> tensors = new LinkedHashMap<>();
      for (Map.Entry<String, JsonNode> entry : header.properties()) {
        if (!entry.getKey().equals("__metadata__")) {
          tensors.put(
              entry.getKey(),
              stored(file, entry.getKey(), entry.getValue(), Long.BYTES + length, channel.size()));
        }
      }
      Map<String, String> aliases = aliases(header.path("__metadata__"), tensors.keySet());
      tensors.keySet().removeAll(aliases.keySet());
      return new Checkpoint(tensors, aliases);
    } catch (JacksonException | IllegalArgumentException | ArithmeticException e) {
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

  private static StoredTensor stored(
      Path file, String name, JsonNode entry, long dataBegin, long fileEnd) {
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
    return new StoredTensor(
        dtype,
        shape,
        end - begin,
        () -> Channels.newInputStream(FileChannel.open(file).position(begin)));
  }

  private static ByteBuffer read(FileChannel channel, long from, int count) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(count).order(ByteOrder.LITTLE_ENDIAN);
    while (bytes.hasRemaining()) {
      if (channel.read(bytes, from + bytes.position()) < 0) {
        throw new EOFException("the file was truncated during the read");
      }
    }
    return bytes.flip();
  }
}
