// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.protocol.Bytes;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordId;
import anabranch.udf.payload.SegmentPayload;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * What an order needs to know of payloads, while they come one by one and in any order. It is not
 * kept in state: whoever starts again gathers anew.
 */
final class Gathering {

  /** The order that waits. */
  final Order order;

  /**
   * What {@link Order.Step} is to fold; empty for other orders. What was folded before the state
   * moved to a backend where it is gathered may be taken back here, and come again.
   */
  final List<Order.Fold> folds;

  /** What it needs, in the order in which it looks at them. */
  final List<RecordId> payloads;

  /** Of the payloads, what a comparison or a rule that looks at all wants: their elements. */
  final float[][] elements;

  /** Of the payloads, what a rule that adds up wants; null until the first. */
  long[][] sums;

  /** The same in other magnitudes, see {@link BandSums}. */
  long[][] bandSums;

  /** The model with the updates that have come, where it is encrypted. */
  Bytes ciphertext;

  /** What is loaded, or applied. */
  SegmentPayload payload;

  /** Whether one of them is gone. */
  boolean lost;

  private final Map<RecordId, List<Order.Fold>> foldsByPayload;
  private final Map<RecordId, Integer> awaited = new HashMap<>();

  /**
   * @param payloads each once
   */
  Gathering(Order order, List<Order.Fold> folds, List<RecordId> payloads) {
    this.order = order;
    this.folds = folds;
    this.payloads = payloads;
    this.elements = new float[payloads.size()][];
    this.foldsByPayload = folds.stream().collect(Collectors.groupingBy(Order.Fold::payload));
    payloads.forEach(id -> awaited.put(id, awaited.size()));
  }

  List<Order.Fold> foldsOf(RecordId payload) {
    return foldsByPayload.get(payload);
  }

  boolean awaits(RecordId id) {
    return awaited.containsKey(id);
  }

  /** A payload that is awaited comes now, or will not; returns its place. */
  int come(RecordId id) {
    return awaited.remove(id);
  }

  boolean isComplete() {
    return awaited.isEmpty();
  }

  /** Some may have been folded before the state moved to a backend where they are gathered. */
  static long[][] together(long[][] folded, long[][] gathered) {
    if (folded == null || gathered == null) {
      return folded == null ? gathered : folded;
    }
    for (int sum = 0; sum < gathered.length; sum++) {
      for (int i = 0; i < gathered[sum].length; i++) {
        gathered[sum][i] += folded[sum][i];
      }
    }
    return gathered;
  }
}
