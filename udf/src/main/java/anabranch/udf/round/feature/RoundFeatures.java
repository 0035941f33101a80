// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.Internal;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.lifecycle.Phase;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSections;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Calls all features in a fixed order, and registers their stored sections. */
public final class RoundFeatures implements RoundFeature {

  private final SecureAggregation masking;
  private final MasksBetweenSites betweenSites;
  private final MetricPooling metrics;
  private final CountPooling counts;
  private final UpdateSelection selection;
  private final DifferentialPrivacy privacy;
  private final Averaging averaging;
  private final CommonSegments uploads;
  private final DeadlineExtension deadline;
  private final SchemaDigests schemas;
  private final SchemaConflicts conflicts;
  private final SlowLinks links;
  private final MethodEpoch epoch;
  private final List<DeferringFeature> deferring;
  private final List<RoundFeature> all;

  public RoundFeatures(FeatureContext context, StateSections sections) {
    masking = sections.add(new SecureAggregation(context));
    betweenSites = sections.add(new MasksBetweenSites(context));
    metrics = sections.add(new MetricPooling(context, masking));
    counts = sections.add(new CountPooling(metrics));
    selection = sections.add(new UpdateSelection(context));
    privacy =
        new DifferentialPrivacy(
            context, sections.add(new Releases()), sections.add(new JobNoise()));
    averaging = new Averaging(context);
    uploads = sections.add(new CommonSegments(context));
    deadline = sections.add(new DeadlineExtension(context.registry()));
    schemas = sections.add(new SchemaDigests(context.notices()));
    conflicts = new SchemaConflicts(schemas, context);
    links = new SlowLinks(context);
    epoch = new MethodEpoch(metrics);
    deferring = List.of(selection, masking);
    // A weighting needs the selected weights, and an epoch may advance only if nothing fails later.
    all =
        List.of(
            masking,
            selection,
            conflicts,
            counts,
            new Weighting(context.notices()),
            sections.add(new Innovations(context)),
            sections.add(epoch),
            sections.add(new AdaptiveWork()),
            privacy,
            averaging,
            uploads,
            links,
            deadline,
            schemas,
            betweenSites);
  }

  /** Takes the parts of a check-in that the registry does not keep. */
  @Internal
  public void onCheckIn(ClientCheckIn checkIn) {
    schemas.take(checkIn);
    betweenSites.take(checkIn);
  }

  /** Why a site's updates must not count, if its columns or adapters differ from the others'. */
  @Internal
  public Optional<SiteNotice.Conflict> schemaMismatch(String clientId) {
    return conflicts.objection(clientId);
  }

  /** The settings text of the last training plan, if at most the key file has moved since. */
  @Internal
  public Optional<String> unchangedSettings() {
    return epoch.unchangedSettings();
  }

  public SecureAggregation masking() {
    return masking;
  }

  @Internal
  public MasksBetweenSites betweenSites() {
    return betweenSites;
  }

  @Internal
  public MetricPooling metrics() {
    return metrics;
  }

  @Internal
  public CountPooling counts() {
    return counts;
  }

  public UpdateSelection selection() {
    return selection;
  }

  public DifferentialPrivacy privacy() {
    return privacy;
  }

  public CommonSegments uploads() {
    return uploads;
  }

  @Internal
  public SlowLinks links() {
    return links;
  }

  public Averaging averaging() {
    return averaging;
  }

  public DeadlineExtension deadline() {
    return deadline;
  }

  /** Returns the feature that makes a round with its quorum wait, if one does. */
  public Optional<DeferringFeature> defer(RoundView round, long now) {
    for (DeferringFeature feature : deferring) {
      boolean applies = feature == masking || !round.plan().evaluates();
      if (applies && feature.defer(round, now)) {
        return Optional.of(feature);
      }
    }
    return Optional.empty();
  }

  /** The feature for which a round waits in a phase, if it is such a phase. */
  public Optional<DeferringFeature> waitingIn(Phase phase) {
    return deferring.stream().filter(feature -> feature.phase() == phase).findFirst();
  }

  @Override
  public void connect(FeatureSettings settings) {
    all.forEach(feature -> feature.connect(settings));
  }

  @Override
  public TrainingSettings addTerms(TrainingSettings training, List<String> cohort) {
    TrainingSettings terms = training;
    for (RoundFeature feature : all) {
      terms = feature.addTerms(terms, cohort);
    }
    return terms;
  }

  @Override
  public void onOpen(RoundView round) {
    all.forEach(feature -> feature.onOpen(round));
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    Optional<Failure> first = Optional.empty();
    for (RoundFeature feature : all) {
      Optional<Failure> failure = feature.beforeClose(round, succeeding && first.isEmpty());
      first = first.or(() -> failure);
    }
    return first;
  }

  @Override
  public Mixing mix(RoundView round, Supplier<Mixing> next) {
    return mixFrom(0, round, next);
  }

  private Mixing mixFrom(int index, RoundView round, Supplier<Mixing> core) {
    return index == all.size()
        ? core.get()
        : all.get(index).mix(round, () -> mixFrom(index + 1, round, core));
  }

  @Override
  public void onCommit(Commit commit) {
    all.forEach(feature -> feature.onCommit(commit));
  }

  @Override
  public void onAbort() {
    all.forEach(RoundFeature::onAbort);
  }

  @Override
  public void onRollback() {
    all.forEach(RoundFeature::onRollback);
  }

  @Override
  public void onRecordLost() {
    all.forEach(RoundFeature::onRecordLost);
  }
}
