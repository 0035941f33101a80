// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.message.PooledCount;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.TensorIndex;
import anabranch.udf.round.update.Submission;
import java.util.BitSet;
import java.util.Optional;

/** Checks that a complete update has the segments that its plan and its tensor list call for. */
public record UpdateContents(ModelManifest manifest, TensorIndex index) {

  /** Why the update is refused; empty if it is not. */
  public Optional<String> problem(Submission update, RoundView round) {
    if (PooledCount.isAsked(round.plan())) {
      return Optional.empty();
    }
    if (update.tensors() == null) {
      return update.covers(round.answers())
          ? Optional.empty()
          : Optional.of(
              missing(round.segments(), update)
                  + (round.answers().size() > 1
                      ? ", and the others are not one of its spans"
                      : ""));
    }
    UploadTerms.Mode mode = UploadTerms.mode(round.plan()).orElse(null);
    if (mode == null) {
      return Optional.of("it has a tensor list, and the plan accepts none");
    }
    BitSet assigned = manifest.segmentSet(update.tensors().assigned());
    if (!round.answers().contains(assigned)) {
      return Optional.of("the blocks of its tensor list are not the plan's or those of a span");
    }
    if (!contains(index.tensorsIn(assigned), update.tensors().trained())
        || !contains(assigned, update.segments())) {
      return Optional.of("it has a tensor or segment outside the blocks of its tensor list");
    }
    if (isRequest(update, round)) {
      return Optional.empty();
    }
    BitSet required = needed(update);
    if (mode == UploadTerms.Mode.COMMON || mode == UploadTerms.Mode.ALL) {
      required.or(round.uploaded());
    } else if (manifest.encryption() != null) {
      // The job cannot fill in an encrypted buffer.
      assigned.stream()
          .filter(segment -> manifest.segments().get(segment).role() == Role.BUFFER)
          .forEach(required::set);
    }
    return contains(update.segments(), required)
        ? Optional.empty()
        : Optional.of(missing(required, update));
  }

  /**
   * Whether a complete update is only a tensor list that asks for other common segments. Once a
   * round has been reopened, its segments can only grow.
   */
  public boolean isRequest(Submission update, RoundView round) {
    if (update.tensors() == null
        || !update.segments().isEmpty()
        || UploadTerms.hasFixedTensors(round.plan())
        || UploadTerms.mode(round.plan()).orElse(null) != UploadTerms.Mode.COMMON) {
      return false;
    }
    BitSet needed = needed(update);
    return !contains(round.uploaded(), needed)
        || UploadTerms.reopenings(round.plan()) == 0 && !needed.equals(round.uploaded());
  }

  /**
   * The tensors that an update's client has trained, in a new set. Without a list, those are all
   * that it sends, except where it sends only zeros for a frozen block.
   */
  public BitSet trained(Submission update) {
    if (update.tensors() != null) {
      return update.tensors().trained();
    }
    BitSet changed = update.segments();
    changed.andNot(update.zeros());
    return index.tensorsIn(changed);
  }

  /** The segments with a tensor that an update's client has trained, in a new set. */
  public BitSet needed(Submission update) {
    return update.tensors() == null ? update.segments() : index.segmentsOf(trained(update));
  }

  /** Thousands may be missing, and each part is rejected with this text. */
  private static String missing(BitSet required, Submission update) {
    BitSet missing = (BitSet) required.clone();
    missing.andNot(update.segments());
    return "%d of the plan's %d segments are in no part; the first is %d"
        .formatted(missing.cardinality(), required.cardinality(), missing.nextSetBit(0));
  }

  private static boolean contains(BitSet all, BitSet some) {
    return some.stream().allMatch(all::get);
  }
}
