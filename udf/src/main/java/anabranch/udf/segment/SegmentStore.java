// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.protocol.privacy.RingSum;
import anabranch.udf.aggregation.DampedFeedback;
import anabranch.udf.message.Order;
import anabranch.udf.message.SegmentProgress;
import anabranch.udf.stage.freezing.MovementTrace;
import anabranch.udf.state.Places;
import anabranch.udf.state.Places.Entries;
import anabranch.udf.state.Places.Value;

/** What an aggregator keeps of one segment. Everything is absent at first. */
public final class SegmentStore {

  /** Never forgotten: the sequence of orders goes on for ever. */
  final Value<SegmentProgress> progress;

  /** What the model has in this segment. */
  final Value<float[]> model;

  /** The same of a model that is encrypted. */
  final Value<Bytes> ciphertext;

  /** What clients hold, while the model has moved on since it was published. */
  final Value<float[]> published;

  /** What clients lack of the model, where versions travel as changes. */
  final Value<float[]> residual;

  /** What damps and limits that residual. */
  final Value<DampedFeedback> feedback;

  /** The running mean of its versions, if one is kept. */
  final Value<float[]> average;

  /** What the server optimizer keeps; changed in place. */
  final Value<float[][]> moments;

  /** The {@link Order.Begin} of the newest round. */
  final Value<Order> begin;

  /** Of what was folded since the last step, under a rule that adds up; changed in place. */
  final Value<long[][]> sums;

  /** The same in other magnitudes, see {@link BandSums}; changed in place. */
  final Value<long[][]> bandSums;

  /** The groups that a masked round voted for, from its step until the version is published. */
  final Value<Bytes> elected;

  /** Of a masked sum, from its step until the version is published. */
  final Value<RingSum.Extent> extent;

  /** What clients project onto under {@code shared-low-rank}, as it is published. */
  final Value<Bytes> directions;

  /** The record of an exact sum, from its step until the version is published. */
  final Value<Bytes> exactSum;

  /** Where a sample was in the newest versions, if movement is measured. */
  final Value<MovementTrace> trace;

  /** Orders that are not done, by number. */
  final Entries<Long, Order> orders;

  public SegmentStore(Places places) {
    progress = places.value("progress", SegmentProgress.class);
    model = places.value("model", float[].class);
    ciphertext = places.value("ciphertext", Bytes.class);
    published = places.value("published", float[].class);
    residual = places.value("residual", float[].class);
    feedback = places.value("downlink-feedback", DampedFeedback.class);
    average = places.value("average", float[].class);
    moments = places.value("moments", float[][].class);
    begin = places.value("begin", Order.class);
    sums = places.value("sums", long[][].class);
    bandSums = places.value("band-sums", long[][].class);
    elected = places.value("elected", Bytes.class);
    extent = places.value("extent", RingSum.Extent.class);
    directions = places.value("directions", Bytes.class);
    exactSum = places.value("exact-sum", Bytes.class);
    trace = places.value("trace", MovementTrace.class);
    orders = places.entries("orders", Long.class, Order.class);
  }
}
