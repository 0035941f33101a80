// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.legacy;

import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.message.Contribution;
import anabranch.protocol.message.Ledger;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.StageMovement;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.avro.generic.GenericRecord;

/** Decodes the round reports of release 7e029bc, which were Avro records. */
public final class LegacyReports {
  private static final LegacySchema SCHEMA = new LegacySchema("RoundReport");

  private LegacyReports() {}

  /**
   * @throws UnreadableRecordException if the bytes are not such a report
   */
  public static RoundReport decode(byte[] bytes) {
    GenericRecord old = SCHEMA.read(bytes);
    RoundOutcome outcome = RoundOutcome.valueOf(old.get("outcome").toString());
    boolean completed = outcome == RoundOutcome.COMPLETED;
    return new RoundReport(
        old.get("federation").toString(),
        (int) old.get("incarnation"),
        (long) old.get("round"),
        (int) old.get("stage"),
        outcome,
        (long) old.get("modelVersion"),
        old.get("note").toString(),
        plan(old),
        new RoundReport.Cohort(
            (int) old.get("eligible"),
            (int) old.get("quorum"),
            list(old, "cohort", Object::toString),
            0),
        new RoundReport.Timing(
            Instant.ofEpochMilli((long) old.get("openedAt")),
            timeIfKnown(old, "visibleAt"),
            timeIfKnown(old, "firstUpdateAt"),
            Instant.ofEpochMilli((long) old.get("closedAt")),
            timeIfKnown(old, "sealedAt")),
        new RoundReport.Traffic(
            (long) old.get("recordBytes"),
            (long) old.get("payloadBytes"),
            (long) old.get("denseBytes")),
        metrics(old),
        list(old, "contributions", item -> contribution((GenericRecord) item)),
        completed ? Mixing.MEAN : null,
        completed ? (Double) old.get("deltaNorm") : null,
        movement((GenericRecord) old.get("movement")),
        null,
        ledger((GenericRecord) old.get("ledger")),
        ledger((GenericRecord) old.get("total")));
  }

  private static RoundReport.PlanSummary plan(GenericRecord old) {
    long planId = (long) old.get("planId");
    return planId == 0
        ? null
        : new RoundReport.PlanSummary(
            planId,
            (double) old.get("lambda"),
            (double) old.get("gamma"),
            list(old, "trainedBlocks", Integer.class::cast));
  }

  /** That release had no staleness, clipping or spans. */
  private static Contribution contribution(GenericRecord old) {
    return new Contribution(
        old.get("clientId").toString(),
        null,
        0,
        (long) old.get("weight"),
        1,
        1,
        List.of(),
        (long) old.get("bytes"),
        metrics(old));
  }

  private static StageMovement movement(GenericRecord old) {
    return old == null
        ? null
        : new StageMovement(
            (Double) old.get("effectiveMovement"),
            (Double) old.get("change"),
            (boolean) old.get("settled"));
  }

  private static Ledger ledger(GenericRecord old) {
    return new Ledger(
        (long) old.get("received"),
        (long) old.get("folded"),
        (long) old.get("late"),
        (long) old.get("surplus"),
        (long) old.get("duplicate"),
        (long) old.get("rejected"),
        (long) old.get("expired"),
        (long) old.get("open"));
  }

  private static Instant timeIfKnown(GenericRecord old, String field) {
    long millis = (long) old.get(field);
    return millis == 0 ? null : Instant.ofEpochMilli(millis);
  }

  private static Map<String, Double> metrics(GenericRecord old) {
    Map<String, Double> metrics = new HashMap<>();
    ((Map<?, ?>) old.get("metrics"))
        .forEach((name, value) -> metrics.put(name.toString(), (Double) value));
    return metrics;
  }

  private static <T> List<T> list(GenericRecord old, String field, Function<Object, T> item) {
    return ((Collection<?>) old.get(field)).stream().map(item).toList();
  }
}
