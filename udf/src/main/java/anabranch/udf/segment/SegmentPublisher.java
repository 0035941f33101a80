// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.lowrank.Directions;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.StreamedSum;
import anabranch.udf.message.Order;
import anabranch.udf.message.OutputRecord;
import java.nio.charset.StandardCharsets;

/** Makes the records that carry values of the model. */
final class SegmentPublisher {

  private final ModelManifest manifest;
  private final int modelPartitions;
  private final int deltasPartitions;

  SegmentPublisher(ModelManifest manifest, int modelPartitions, int deltasPartitions) {
    this.manifest = manifest;
    this.modelPartitions = modelPartitions;
    this.deltasPartitions = deltasPartitions;
  }

  /**
   * @param values as {@link Bytes#ofFloats} gives them
   */
  OutputRecord whole(Segment segment, long version, Bytes values, long timestamp) {
    return new OutputRecord(
        Topic.MODEL,
        segment.index() % modelPartitions,
        manifest.ringKey(segment, version).getBytes(StandardCharsets.UTF_8),
        Records.encode(new ModelSegment(segment.block(), segment.index(), version, values)),
        timestamp);
  }

  /** Without a key, which nobody needs: the topic is not compacted and the record says all. */
  OutputRecord delta(
      Segment segment, long version, long fromVersion, SegmentUpdate change, long timestamp) {
    return new OutputRecord(
        Topic.DELTAS,
        segment.index() % deltasPartitions,
        null,
        Records.encode(new ModelDelta(segment.block(), version, fromVersion, change)),
        timestamp);
  }

  OutputRecord directions(Segment segment, Order.Publish order, Bytes directions) {
    return new OutputRecord(
        Topic.DELTAS,
        segment.index() % deltasPartitions,
        null,
        Records.encode(Directions.record(segment, order.version(), directions)),
        order.timestamp());
  }

  OutputRecord average(Order.PublishAverage order, float[] values) {
    return aside(
        order.segment() + "/" + order.slot(),
        order.segment(),
        order.modelVersion(),
        values,
        order.timestamp());
  }

  OutputRecord best(Order.PublishBest order, float[] values) {
    return aside(
        ModelSegment.BEST + order.segment() + "/" + order.slot(),
        order.segment(),
        order.modelVersion(),
        values,
        order.timestamp());
  }

  /** Its key is its digest, so compaction never removes it. */
  OutputRecord exactSum(Segment segment, Order.Publish order, Bytes sum) {
    return sum(
        ExactSum.KEY + ExactSum.digest(sum).toHex(),
        segment,
        order.version(),
        sum,
        order.timestamp());
  }

  /**
   * It belongs to no version, and gets its time when it is written.
   *
   * @param sum null if it cannot be opened
   */
  OutputRecord streamedSum(Segment segment, int number, Bytes sum) {
    return sum == null
        ? sum(StreamedSum.UNOPENED_KEY + number, segment, 0, Bytes.EMPTY, 0)
        : sum(ExactSum.KEY + ExactSum.digest(sum).toHex(), segment, 0, sum, 0);
  }

  private static OutputRecord sum(
      String key, Segment segment, long version, Bytes sum, long timestamp) {
    return new OutputRecord(
        Topic.AVERAGE,
        0,
        key.getBytes(StandardCharsets.UTF_8),
        Records.encode(new ModelSegment(segment.block(), segment.index(), version, sum)),
        timestamp);
  }

  private OutputRecord aside(
      String key, int segment, long modelVersion, float[] values, long timestamp) {
    int block = manifest.segments().get(segment).block();
    return new OutputRecord(
        Topic.AVERAGE,
        0,
        key.getBytes(StandardCharsets.UTF_8),
        Records.encode(new ModelSegment(block, segment, modelVersion, Bytes.ofFloats(values))),
        timestamp);
  }
}
