// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.message.Fields;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.method.TrainingMethod.Continuity;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Rounds in a row that the same clients have completed with the same weights, none of them having
 * lost count.
 */
final class MethodEpoch implements RoundFeature, StateSection {
  private final MetricPooling metrics;

  private final Map<String, Long> weights = new TreeMap<>();
  private String settings = "";
  private long step;
  private String configured;

  MethodEpoch(MetricPooling metrics) {
    this.metrics = metrics;
  }

  @Override
  public void connect(FeatureSettings features) {
    configured = features.text();
  }

  /** What a plan for this cohort says: with other clients or settings the next epoch begins. */
  @Override
  public TrainingSettings addTerms(TrainingSettings training, List<String> cohort) {
    if (!isSame(settings, configured)
        || cohort.size() != weights.size()
        || !weights.keySet().containsAll(cohort)) {
      end();
    }
    settings = configured;
    return continuity(training) == Continuity.NONE
        ? training
        : training.withExtra(MethodTerms.STEP, Long.toString(step));
  }

  /** The settings text of the last training plan, unless other settings have taken effect since. */
  Optional<String> unchangedSettings() {
    return Optional.of(settings).filter(text -> isSame(text, configured));
  }

  /** The key file moves with a server's folder. Another key has another protection.job-key. */
  private static boolean isSame(String one, String other) {
    return one.equals(other) || withoutKeyFile(one).equals(withoutKeyFile(other));
  }

  private static List<String> withoutKeyFile(String text) {
    return text.lines().filter(line -> !line.startsWith("protection.key-file:")).toList();
  }

  @Override
  public void onRollback() {
    end();
  }

  @Override
  public void onRecordLost() {
    end();
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    String gap = succeeding ? close(round) : "";
    return gap.isEmpty() ? Optional.empty() : Optional.of(new Failure(RoundOutcome.ABANDONED, gap));
  }

  private void end() {
    weights.clear();
    step = 0;
  }

  /** Takes a round that has its quorum; returns why it is void all the same, or nothing. */
  private String close(RoundView round) {
    Continuity continuity = continuity(round.plan().training());
    if (continuity == Continuity.NONE) {
      return "";
    }
    long planned = MethodTerms.of(round.plan().training()).step();
    // Of masked weights, the job can only see whether their total has changed.
    Optional<Long> pooled = metrics.weight(round);
    Map<String, Long> inStep = new TreeMap<>();
    round
        .completeByClient()
        .forEach((client, update) -> {
          if (planned == 0 || update.metrics().getOrDefault(MethodTerms.STEP, 0.0) == planned) {
            inStep.put(client, pooled.orElse(update.weight()));
          }
        });
    if (planned == 0 || planned == step && inStep.equals(weights)) {
      weights.putAll(inStep);
      step++;
      return "";
    }
    String who =
        weights.keySet().stream()
            .filter(client -> !weights.get(client).equals(inStep.get(client)))
            .findFirst()
            .orElse("a record");
    end();
    return continuity == Continuity.SUMMED
        ? "%s is missing or out of step: the sum of innovations is reset".formatted(who)
        : "";
  }

  /** How the sum of innovations goes on, where there is one; 0 would say that there is none. */
  @Override
  public Mixing mix(RoundView round, Supplier<Mixing> next) {
    TrainingSettings training = round.plan().training();
    return continuity(training) == Continuity.SUMMED
        ? new Mixing(1, 0, MethodTerms.of(training).step() == 0 ? Double.MIN_VALUE : 1)
        : next.get();
  }

  private static Continuity continuity(TrainingSettings training) {
    return TrainingMethods.of(training).continuity();
  }

  @Override
  public String name() {
    return "method-epoch";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    Fields.writeArray(settings.getBytes(StandardCharsets.UTF_8), out);
    out.writeLong(step);
    StoredValues.writeCounts(weights, out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    settings = new String(Fields.readArray(in), StandardCharsets.UTF_8);
    step = in.readLong();
    weights.putAll(StoredValues.readCounts(in));
  }
}
