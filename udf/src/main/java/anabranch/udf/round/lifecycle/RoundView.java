// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Plan;
import anabranch.udf.round.update.Submission;
import java.util.BitSet;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;

/** What features may read of the open round. */
public interface RoundView {

  Plan plan();

  /** The selected clients, in order. */
  Set<String> cohort();

  /** The segments of the trained blocks. */
  BitSet segments();

  /** The segments that an update may have: those of the trained blocks, or of one span. */
  Set<BitSet> answers();

  /** The segments that updates may contain; in a masked round, they contain exactly these. */
  default BitSet uploaded() {
    return segments();
  }

  TransformCode transform();

  /** What has arrived of each update, by client id. */
  SortedMap<String, Submission> submissions();

  /** The number of complete updates. */
  int completed();

  /** The complete updates, in the order of client ids. */
  List<Submission> complete();

  /** The complete updates, by client id. */
  SortedMap<String, Submission> completeByClient();
}
