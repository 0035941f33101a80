// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.CoordinatorState.Phase;
import anabranch.udf.round.RoundClosing.Closed;
import anabranch.udf.version.ModelLoad;
import anabranch.udf.version.ModelMissingException;
import java.util.List;
import java.util.function.LongConsumer;

/**
 * How an incarnation comes by its model: from the topics, or from a state that is older than they.
 *
 * @param ready is told the time at which a round may open
 */
record IncarnationStart(
    ModelManifest manifest,
    CoordinatorState state,
    RoundClosing closing,
    Announcer announcer,
    RoundBackoff backoff,
    LongConsumer ready) {

  /** As {@link Coordinator#rewind}. */
  void rewind(List<Announcement> heads, long now) {
    if (state.phase == Phase.LOADING) {
      throw new ModelMissingException(
          "the savepoint is from before a model was loaded, so there is nothing to rewind to:"
              + " start without a savepoint");
    }
    if (state.open != null) {
      closing.expireAll(now);
    }
    closing.expireAllEarlier();
    state.rewind(heads, manifest.ring());
    state.blocks =
        state.blocks.stream()
            .map(b -> new BlockVersion(b.block(), b.version(), b.issued(), b.digest(), now))
            .toList();
    backoff.begin(now);
    announcer.republishAll(takeAbandoned(now));
    ready.accept(now);
  }

  boolean readsModel(long now) {
    boolean loading = state.phase == Phase.LOADING;
    if (loading) {
      // The topics are still being read: much may be old before the newest version comes.
      state.waitUntil = now;
    }
    return loading;
  }

  void finishIfWhole(long now) {
    ModelLoad.Choice newest = state.load.newestIfWhole();
    if (newest != null) {
      finishLoad(newest, now);
    }
  }

  void fallBack(long now) {
    ModelLoad.Choice choice = state.load.best();
    if (choice == null) {
      throw new ModelMissingException(
          "the model topic has no whole version of every block: %s. Restore the topic, or initialise"
                  .formatted(state.load.describe())
              + " a model under a new federation name with './anabranch model init'");
    }
    finishLoad(choice, now);
  }

  private void finishLoad(ModelLoad.Choice choice, long now) {
    Announcement planned = state.load.newestWithPlan();
    state.blocks = state.load.finish(choice, state.blocks, now, state.orders);
    state.load = null;
    state.modelVersion = choice.announcement().modelVersion();
    state.stages.begin(state.modelVersion, planned);
    backoff.begin(now);
    Closed abandoned = takeAbandoned(now);
    if (!choice.notWhole().isEmpty()) {
      announcer.republish(choice.notWhole(), choice.rebuilt(), abandoned);
    } else if (abandoned != null) {
      announcer.announce(abandoned);
    }
    ready.accept(now);
    if (!state.control.answer.isEmpty()) {
      announcer.repeat();
      state.control.answer = "";
    }
  }

  /**
   * The round that the start without state ended, or null. The first announcement since has to have
   * its receipts: a client that sees a later one without them takes its update for lost.
   */
  private Closed takeAbandoned(long now) {
    Announcement abandoned = state.abandoned;
    state.abandoned = null;
    return abandoned == null
        ? null
        : closing.withoutResult(
            RoundOutcome.ABANDONED, abandoned.plan(), state.registry.size(), "", now, now);
  }
}
