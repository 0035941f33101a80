// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import anabranch.client.topic.GlobalModel;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Tensor;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A model in the safetensors format, which Python's {@code safetensors} and most frameworks read:
 * the header's length as a little-endian 64-bit number, the header as a JSON object (name to dtype,
 * shape and byte range), then the values, little-endian and without gaps. Equal models give equal
 * bytes.
 *
 * <p>Tensors keep the manifest's names, shapes, types and order, but those of larger values come
 * first, so that each lies where it can be read in place. Only the deployed model is in it, without
 * what never leaves a client. A tensor of several names is there once for each, since the format
 * lets none share bytes; the metadata say which are the same, as {@code safetensors.torch} does.
 *
 * @param bytes of the whole file
 */
public record SafetensorsFile(byte[] bytes) {

  /**
   * The format wants the values to begin at a multiple of this; the header is filled with blanks.
   */
  private static final int ALIGNMENT = 8;

  private static final String BASE = "anabranch.base";
  private static final ObjectMapper JSON = new ObjectMapper();

  /** A version, with its federation, version and architecture as metadata. */
  public static SafetensorsFile of(GlobalModel model) {
    return of(
        model.manifest(),
        model.weights(),
        metadata(model.announcement(), model.version(), model.manifest()));
  }

  static Map<String, String> metadata(
      Announcement announcement, long version, ModelManifest manifest) {
    Map<String, String> metadata = new TreeMap<>(externalBase(manifest));
    metadata.put("federation", announcement.federation());
    metadata.put("version", Long.toString(version));
    metadata.put("architecture", manifest.architecture());
    return metadata;
  }

  /** The digests of the external tensors, so that a reader can check the base that it loads. */
  static Map<String, String> externalBase(ModelManifest manifest) {
    ObjectNode digests = JSON.createObjectNode();
    externalTensors(manifest).forEach(digests::put);
    digests.properties().removeIf(each -> each.getValue().asText().equals("*"));
    return digests.isEmpty() ? Map.of() : Map.of(BASE, digests.toString());
  }

  /** The digest of each tensor of the external base, by name; {@code *} where it has none. */
  @Internal
  public static Map<String, String> externalTensors(ModelManifest manifest) {
    List<Tensor> tensors =
        manifest.blocks().stream().flatMap(block -> block.tensors().stream()).toList();
    String[] entries =
        manifest.settings().getOrDefault(BASE, "").replaceFirst(".*?:", "").split(",", -1);
    Map<String, String> digests = new LinkedHashMap<>();
    for (int i = 0; i < Math.min(tensors.size(), entries.length); i++) {
      if (!tensors.get(i).role().travels() && !entries[i].isEmpty()) {
        digests.put(tensors.get(i).name(), entries[i]);
      }
    }
    return digests;
  }

  /**
   * @param manifest of the model
   * @param weights flat vectors of all deployed blocks, by block index
   * @param metadata what else the header says, as text, sorted by key
   * @throws IllegalArgumentException if a block is missing or has not the manifest's length, or the
   *     model has more than 2 GB
   */
  public static SafetensorsFile of(
      ModelManifest manifest, Map<Integer, float[]> weights, Map<String, String> metadata) {
    List<DeployedTensor> tensors = inFileOrder(DeployedTensor.of(manifest, weights));
    byte[] head = header(tensors, metadata);
    long end = tensors.stream().mapToLong(DeployedTensor::size).sum();
    if (end + head.length > Integer.MAX_VALUE) {
      throw new IllegalArgumentException(
          "%s would have %,d bytes, and the limit is 2 GB".formatted(manifest.architecture(), end));
    }
    ByteBuffer file = ByteBuffer.allocate(head.length + (int) end).put(head);
    tensors.forEach(tensor -> file.put(tensor.values(tensor.type())));
    return new SafetensorsFile(file.array());
  }

  static List<DeployedTensor> inFileOrder(List<DeployedTensor> tensors) {
    return tensors.stream().sorted(Comparator.comparing(tensor -> -tensor.type().bytes())).toList();
  }

  /** All that precedes the values. */
  static byte[] header(List<DeployedTensor> tensors, Map<String, String> metadata) {
    Map<String, Object> header = new LinkedHashMap<>();
    Map<String, String> described = new TreeMap<>(metadata);
    for (DeployedTensor tensor : tensors) {
      tensor.tensor().aliases().forEach(alias -> described.put(alias, tensor.tensor().name()));
    }
    header.put("__metadata__", described);
    long end = 0;
    for (DeployedTensor tensor : tensors) {
      long begin = end;
      end += tensor.size();
      header.put(tensor.name(), entry(tensor, begin, end));
    }
    byte[] json = padded(header);
    return ByteBuffer.allocate(Long.BYTES + json.length)
        .order(ByteOrder.LITTLE_ENDIAN)
        .putLong(json.length)
        .put(json)
        .array();
  }

  private static Map<String, Object> entry(DeployedTensor tensor, long begin, long end) {
    Map<String, Object> entry = new LinkedHashMap<>();
    entry.put("dtype", tensor.type().name());
    entry.put("shape", tensor.tensor().shape());
    entry.put("data_offsets", List.of(begin, end));
    return entry;
  }

  private static byte[] padded(Map<String, Object> header) {
    try {
      byte[] json = JSON.writeValueAsString(header).getBytes(StandardCharsets.UTF_8);
      int length = (json.length + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
      byte[] padded = Arrays.copyOf(json, length);
      Arrays.fill(padded, json.length, length, (byte) ' ');
      return padded;
    } catch (JsonProcessingException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Writes the file, over one that is there.
   *
   * @throws IOException if it cannot be written
   */
  public void writeTo(Path file) throws IOException {
    Files.write(file, bytes);
  }
}
