// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.client.train.TrainingResult;
import anabranch.protocol.codec.Sparsification;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.InnovationTerms;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PrivacyClaim;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.protocol.privacy.SparseSum;
import anabranch.protocol.signature.ClientKey;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds plans against a client's floor, and counts what the client has released: that count is the
 * one that protects it.
 */
public final class Protector {
  private static final Logger LOG = LoggerFactory.getLogger(Protector.class);

  /** What is computed from a noised update tells no more than that does. */
  private static final Set<String> HARMLESS_METRICS =
      Set.of(Noise.STEPS, InnovationTerms.NORM, InnovationTerms.PRODUCT, InnovationTerms.SQUARE);

  /** Far below it, squares vanish in float32 and nothing is clipped. */
  private static final double LEAST_CLIP = 1e-3;

  /** So many releases, in each of which a record is by this chance. */
  private record Release(double chance, double multiplier, double count) {

    static Release parse(String line) {
      double[] numbers = Stream.of(line.split(" ")).mapToDouble(Double::parseDouble).toArray();
      return new Release(numbers[0], numbers[1], numbers[2]);
    }

    PrivacyLoss loss() {
      return PrivacyLoss.ofStep(chance, multiplier).times(count);
    }

    @Override
    public String toString() {
      return chance + " " + multiplier + " " + count;
    }
  }

  private final PrivacyFloor floor;
  private final ClientKey signer;
  private final ModelKey modelKey;
  private final Journal journal;
  private PrivacyLoss spent;

  /** Why the job has withdrawn its ε, according to the latest plan; null if it has not. */
  private String withdrawal;

  /** The unpinned keys that the latest warning named. */
  private String warnedKeys = "";

  private boolean warnedOfSigns;

  /**
   * @param signer null where the client has no key
   * @param state folder in which releases are counted; null to count them in memory
   * @throws UncheckedIOException if the model's key or the count cannot be read
   */
  public Protector(PrivacyFloor floor, ClientKey signer, Path state) {
    this.floor = floor;
    this.signer = signer;
    try {
      this.modelKey = ModelKey.read(floor.modelKey());
    } catch (IOException e) {
      throw new UncheckedIOException(e.getMessage(), e);
    }
    this.journal = new Journal(state == null ? null : state.resolve("releases"));
    this.spent =
        journal.read(line -> Release.parse(line).loss()).stream()
            .reduce(PrivacyLoss.NONE, PrivacyLoss::plus);
  }

  public ModelKey modelKey() {
    return modelKey;
  }

  /**
   * Looks at a plan before anything is trained, so that a refusal tells nothing of the data.
   *
   * @param samples that the client trains on
   * @throws Refused if it protects too little, or the budget has no room for it
   */
  public void admit(Plan plan, long samples) {
    floor.require(plan);
    Refused.unless(
        !plan.protectionOrPlain().masksBetweenSites(),
        "only Python sites support masks between sites: use the Python package, or unmasking servers");
    noteWithdrawal(plan);
    warnOfUnpinnedKeys(plan.protectionOrPlain());
    Noise noise = plan.training().noise();
    Refused.unless(
        noise == null || !plan.evaluates(),
        "the plan asks for an evaluation, which differential privacy does not cover");
    Refused.unless(
        plan.evaluates() || SharedLowRank.of(plan.encoding()).isEmpty(),
        "only Python sites support %s: use the Python package, or another encoding.preset",
        SharedLowRank.of(plan.encoding()).map(SharedLowRank::name).orElse(""));
    Optional<SparseSum.Mode> sparse = SparseSum.modeOf(plan);
    sparse.ifPresent(mode -> admitSparse(plan, mode));
    Refused.unless(
        MethodTerms.nameIn(plan.training()).isEmpty()
            || sparse.isPresent() && noise == null
            || noise == null && !plan.protectionOrPlain().kind().hides(),
        "the plan uses a stateful client algorithm, which secure aggregation and"
            + " differential privacy do not cover");
    if (sparse.isEmpty() && plan.protectionOrPlain().needsCommonPositions(noise)) {
      Sparsification.Index index = plan.encoding().sparsification().index();
      Refused.unless(
          (index == Sparsification.Index.DENSE || index == Sparsification.Index.SEEDED)
              && InnovationTerms.of(plan.training()).isEmpty(),
          "the plan's encoding selects elements based on the data");
      // A job could make one client's residual its whole update, and have that sent beside zeros.
      // With slices it cannot read that sum, but client-level noise would not cover the residual.
      Refused.unless(
          !plan.encoding().errorFeedback()
              || plan.evaluates() && SharedLowRank.of(plan.encoding()).isPresent()
              || EncryptedSlices.of(plan).isPresent()
                  && (noise == null || !noise.protectsClients()),
          "the plan has error feedback");
    }
    if (noise != null) {
      Refused.unless(
          noise.by() == Noise.By.JOB || noise.clip() >= LEAST_CLIP,
          "the plan's clipping norm is below %s",
          LEAST_CLIP);
      Refused.unless(
          !noise.protectsClients()
              || !plan.protectionOrPlain().kind().hides()
              || plan.maxSamples() == 1,
          "the plan weights clients unequally, so the noise of small clients would not"
              + " hide a large one");
      PrivacyLoss after =
          spent.plus(release(plan, samples, plan.training().stepsOf(samples)).loss());
      Refused.unless(
          after.isWithin(floor.epsilon(), floor.delta()),
          "this round would take the client beyond its ε of %s (%s)",
          floor.epsilon(),
          label(noise));
    }
  }

  private void admitSparse(Plan plan, SparseSum.Mode mode) {
    Noise noise = plan.training().noise();
    Refused.unless(
        (noise == null || !noise.protectsClients())
            && plan.protection().clip() == 0
            && InnovationTerms.of(plan.training()).isEmpty(),
        "the plan's encoding selects elements based on the data, which rules out clipping, noise"
            + " and innovations");
    if (mode == SparseSum.Mode.SIGNS && !warnedOfSigns) {
      warnedOfSigns = true;
      LOG.warn(
          "With top-binary, the job sees the sign at each position that only one site chose, and"
              + " every site's sign where all sites agree");
    }
  }

  private void noteWithdrawal(Plan plan) {
    String reason = PrivacyClaim.withdrawal(plan).orElse(null);
    if (reason != null && !reason.equals(withdrawal)) {
      LOG.warn("The job has withdrawn its privacy guarantee, so no ε holds: {}", reason);
    }
    withdrawal = reason;
  }

  /** Names the keys in use, so that the site's operator can verify and pin them. */
  private void warnOfUnpinnedKeys(Protection asked) {
    Optional<String> unpinned = floor.unpinnedKeys();
    if (unpinned.isEmpty()) {
      return;
    }
    String keys =
        "job key "
            + asked.jobKey()
            + (asked.openers() == null
                ? ""
                : " and unmasking servers " + asked.openers().fingerprint());
    if (!keys.equals(warnedKeys)) {
      warnedKeys = keys;
      LOG.warn("Using {} from the plan; {}", keys, unpinned.get());
    }
  }

  private String label(Noise noise) {
    if (withdrawal != null) {
      return PrivacyClaim.WITHDRAWN;
    }
    return noise.by() == Noise.By.JOB ? "declared by the job" : PrivacyClaim.SELF_DECLARED;
  }

  private Release release(Plan plan, long samples, double steps) {
    Noise noise = plan.training().noise();
    if (!noise.protectsClients()) {
      return new Release((double) plan.training().batchSize() / samples, noise.multiplier(), steps);
    }
    // The noise of others counts only where openers that it knows see to it that they are there.
    boolean hidden = floor.openers() != null;
    return new Release(1, noise.multiplier() / Math.sqrt(hidden ? 1 : noise.honest()), 1);
  }

  /**
   * Counts a training that is about to be sent.
   *
   * @return the same without metrics that the noise does not cover, and with the declared samples
   * @throws Refused if the trainer was to add noise and does not say that it has
   */
  public TrainingResult release(Plan plan, long samples, TrainingResult trained) {
    Noise noise = plan.training().noise();
    if (noise == null) {
      return trained;
    }
    double steps = trained.metrics().getOrDefault(Noise.STEPS, 0.0);
    Refused.unless(
        noise.protectsClients() || steps >= 1 && steps <= plan.training().stepsOf(samples),
        "the plan requires DP-SGD, but the trainer did not report %s between 1 and its"
            + " number of steps",
        Noise.STEPS);
    Release release = release(plan, samples, steps);
    journal.append(release.toString());
    spent = spent.plus(release.loss());
    Map<String, Double> metrics = new HashMap<>(trained.metrics());
    if (noise.by() == Noise.By.CLIENTS) {
      // The noise is added after training, so it covers nothing that the trainer reports.
      metrics.clear();
    }
    metrics
        .keySet()
        .removeIf(name -> noise.by() != Noise.By.JOB && !HARMLESS_METRICS.contains(name));
    return new TrainingResult(trained.blocks(), samples, metrics);
  }

  /** Begins an update for the plan of an announcement, with secrets of its own. */
  public ProtectedUpdate begin(Announcement open, ModelManifest manifest, ClientUpdate head) {
    return new ProtectedUpdate(open, manifest, head, signer, modelKey);
  }
}
