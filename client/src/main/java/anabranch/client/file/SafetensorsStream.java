// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import anabranch.client.topic.StreamedModel;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.model.ModelManifest;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;

/** Writes the bytes of a {@link SafetensorsFile} with only a few blocks in memory at a time. */
public final class SafetensorsStream {

  private static final int CHUNK_ELEMENTS = 1 << 16;

  private final ModelManifest manifest;
  private final Function<List<Integer>, Map<Integer, float[]>> source;
  private final List<DeployedTensor> tensors;
  private final byte[] header;

  /**
   * @param announcement of the version
   * @param source returns the flat vectors of the given blocks, by index
   */
  public SafetensorsStream(
      Announcement announcement,
      ModelManifest manifest,
      Function<List<Integer>, Map<Integer, float[]>> source) {
    this(new StreamedModel(announcement, manifest, announcement.modelVersion(), source));
  }

  /** The same for a version that may not be the announced one. */
  @Internal
  public SafetensorsStream(StreamedModel model) {
    manifest = model.manifest();
    source = model.source();
    tensors = SafetensorsFile.inFileOrder(DeployedTensor.of(manifest, block -> null));
    header =
        SafetensorsFile.header(
            tensors, SafetensorsFile.metadata(model.announcement(), model.version(), manifest));
  }

  /** The size of the file in bytes. */
  public long length() {
    return header.length + tensors.stream().mapToLong(DeployedTensor::size).sum();
  }

  /** Writes the whole file, and leaves the stream open. */
  public void writeTo(OutputStream out) throws IOException {
    out.write(header);
    Map<Integer, float[]> blocks = Map.of();
    for (int next = 0; next < tensors.size(); next++) {
      DeployedTensor tensor = tensors.get(next);
      if (!blocks.containsKey(tensor.blockIndex())) {
        // Frees the previous group before the next one is read.
        blocks = null;
        blocks = source.apply(groupFrom(next));
      }
      tensor.warnIfClamped(blocks.get(tensor.blockIndex()));
      int size = tensor.tensor().size();
      for (int from = 0; from < size; from += CHUNK_ELEMENTS) {
        out.write(
            tensor
                .type()
                .encode(
                    blocks.get(tensor.blockIndex()),
                    tensor.tensor().offset() + from,
                    Math.min(CHUNK_ELEMENTS, size - from)));
      }
    }
  }

  /** Writes a file. If a block cannot be read, an existing file stays as it is. */
  @Internal
  public void save(Path file) throws IOException {
    // Without a second file, this also works for a pipe.
    if (length() <= Float.BYTES * StreamedModel.GROUP_ELEMENTS) {
      ByteArrayOutputStream bytes = new ByteArrayOutputStream((int) length());
      writeTo(bytes);
      try (OutputStream out = Files.newOutputStream(file)) {
        bytes.writeTo(out);
      }
    } else if (Files.exists(file) && !Files.isRegularFile(file)) {
      write(file);
    } else {
      Path target = Files.exists(file) ? file.toRealPath() : file;
      Path partial = target.resolveSibling(target.getFileName() + ".partial");
      try {
        write(partial);
        Files.move(partial, target, StandardCopyOption.REPLACE_EXISTING);
      } finally {
        Files.deleteIfExists(partial);
      }
    }
  }

  private void write(Path file) throws IOException {
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
      writeTo(out);
    }
  }

  private List<Integer> groupFrom(int first) {
    Set<Integer> group = new LinkedHashSet<>();
    long elements = 0;
    for (DeployedTensor tensor : tensors.subList(first, tensors.size())) {
      if (!group.contains(tensor.blockIndex())) {
        elements += manifest.blocks().get(tensor.blockIndex()).size();
        if (!group.isEmpty() && elements > StreamedModel.GROUP_ELEMENTS) {
          break;
        }
        group.add(tensor.blockIndex());
      }
    }
    return new ArrayList<>(group);
  }
}
