// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.errors.TimeoutException;

/** Reads the averaged version from {@code <f>.average}. */
final class AverageReader {

  /** What the records of one average have in common: after a rewind a version comes again. */
  private record Publication(long modelVersion, long timestamp) {}

  private final ModelManifest manifest;
  private final Set<Integer> wanted;
  private final boolean best;

  /**
   * @param best whether it reads the best version, which lies beside it
   */
  AverageReader(ModelManifest manifest, boolean best) {
    this.best = best;
    this.manifest = manifest;
    this.wanted =
        manifest.deployedBlocks().stream()
            .flatMap(block -> manifest.segmentsOf(block).stream())
            .map(Segment::index)
            .collect(Collectors.toSet());
  }

  /**
   * The average that was the last to become whole; empty if none is.
   *
   * @throws TimeoutException if nothing comes of what is there
   */
  Optional<GlobalModel> read(KafkaConnection connection, Topics topics, Announcement newest) {
    Map<String, ConsumerRecord<byte[], byte[]>> records =
        CompactedTopic.read(connection, topics.average(), record -> record);
    records.keySet().removeIf(key -> key.startsWith(ModelSegment.BEST) != best);
    List<ConsumerRecord<byte[], byte[]>> inOrder = new ArrayList<>(records.values());
    inOrder.sort(Comparator.comparingLong(ConsumerRecord::offset));
    Map<Publication, Map<Integer, Bytes>> found = new HashMap<>();
    Publication whole = null;
    for (ConsumerRecord<byte[], byte[]> record : inOrder) {
      ModelSegment read =
          StrayRecord.decodeOrSkip(record, Records::decodeModelSegment).orElse(null);
      if (read != null
          && wanted.contains(read.segment())
          && read.values().length()
              == Float.BYTES * manifest.segments().get(read.segment()).length()) {
        Publication of = new Publication(read.version(), record.timestamp());
        found.computeIfAbsent(of, none -> new HashMap<>()).put(read.segment(), read.values());
        whole = found.get(of).size() == wanted.size() ? of : whole;
      }
    }
    return Optional.ofNullable(whole)
        .map(of -> new GlobalModel(newest, manifest, vectors(found.get(of)), of.modelVersion()));
  }

  private Map<Integer, float[]> vectors(Map<Integer, Bytes> segments) {
    Map<Integer, float[]> vectors = new HashMap<>();
    for (int block : manifest.deployedBlocks()) {
      float[] vector = new float[manifest.blocks().get(block).size()];
      manifest
          .segmentsOf(block)
          .forEach(
              segment ->
                  segments
                      .get(segment.index())
                      .floats()
                      .get(vector, segment.offset(), segment.length()));
      vectors.put(block, vector);
    }
    return vectors;
  }
}
