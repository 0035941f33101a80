// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientMetrics;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.MaskKey;
import anabranch.protocol.message.MaskedMetric;
import anabranch.protocol.signature.RecordSignature;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * The ranges of the fields that clients write, as far as they can be told from the record alone.
 * What needs the manifest or the plan is checked by who knows them.
 */
final class ClientRecordRules {

  static final int MAX_METRICS = 64;
  static final int MAX_METRIC_NAME = 64;
  static final int MAX_AGENT = 256;

  private static final Pattern CLIENT_ID = Pattern.compile("[A-Za-z0-9._-]{1,128}");

  /**
   * Control, format and line characters, with which a text could steer the terminal it is read on.
   */
  private static final Pattern INVISIBLE = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");

  /** Of the table of masked metrics, and of each one's content. The coordinator keeps them. */
  private static final int MAX_MASKED_BYTES = 2048;

  private ClientRecordRules() {}

  /**
   * @throws UnreadableRecordException naming the first field outside its range
   */
  static void check(ClientCheckIn checkIn) {
    checkIdentity(checkIn.clientId(), checkIn.session());
    require(checkIn.samples() >= 1, "samples is %d, expected at least 1", checkIn.samples());
    require(
        checkIn.memoryBytes() >= 0,
        "memoryBytes is %d, expected at least 0",
        checkIn.memoryBytes());
    require(
        checkIn.agent().length() <= MAX_AGENT,
        "agent has %d characters, the limit is %d",
        checkIn.agent().length(),
        MAX_AGENT);
    require(!INVISIBLE.matcher(checkIn.agent()).find(), "agent contains control characters");
    if (checkIn.maskKey() != null) {
      check(checkIn.maskKey());
    }
  }

  /** Every site downloads these bytes with each plan. */
  private static void check(MaskKey offered) {
    require(
        offered.key().length() == MaskKey.KEY_BYTES,
        "the mask key has %d bytes, expected %d",
        offered.key().length(),
        MaskKey.KEY_BYTES);
    require(
        offered.signature().length() == 0 || offered.signature().length() == RecordSignature.BYTES,
        "the mask key's signature has %d bytes, expected 0 or %d",
        offered.signature().length(),
        RecordSignature.BYTES);
  }

  /**
   * @throws UnreadableRecordException naming the first field outside its range
   */
  static void check(ClientUpdate update) {
    checkHead(update);
    require(
        update.parts() == 1 || !update.segments().isEmpty(),
        "there are no segments, but each part of a multi-part update needs one");
  }

  /**
   * @throws UnreadableRecordException naming the first field outside its range
   */
  static void check(ClientMetrics part) {
    checkHead(part.asUpdate());
    require(part.part() == part.parts() - 1, "masked metrics must be the last part of an update");
    List<MaskedMetric> entries = part.masked().entries();
    require(
        entries.size() <= MAX_METRICS
            && entries.stream().map(MaskedMetric::name).distinct().count() == entries.size(),
        "expected at most %d masked metrics with different names",
        MAX_METRICS);
    require(
        part.masked().table().length() <= MAX_MASKED_BYTES,
        "the table of masked metrics is too long");
    for (MaskedMetric entry : entries) {
      checkMetric(entry.name(), 0);
      require(
          MaskedMetric.HIDDEN_WEIGHT <= entry.weight()
              && entry.weight() <= Integer.MAX_VALUE
              && entry.content().length() <= MAX_MASKED_BYTES,
          "the weight or the length of masked metric %s is out of range",
          entry.name());
    }
  }

  private static void checkHead(ClientUpdate update) {
    checkIdentity(update.clientId(), update.session());
    require(update.round() >= 1, "round is %d, expected at least 1", update.round());
    require(
        0 <= update.part() && update.part() < update.parts(),
        "part is %d of %d, expected 0 to parts - 1",
        update.part(),
        update.parts());
    require(update.samples() >= 1, "samples is %d, expected at least 1", update.samples());
    require(
        update.metrics().size() <= MAX_METRICS,
        "there are %d metrics, the limit is %d",
        update.metrics().size(),
        MAX_METRICS);
    update.metrics().forEach(ClientRecordRules::checkMetric);
  }

  /**
   * @throws UnreadableRecordException if no update may carry it
   */
  static void checkMetric(String name, double value) {
    require(
        1 <= name.length() && name.length() <= MAX_METRIC_NAME,
        "the name of a metric has %d characters, expected 1 to %d",
        name.length(),
        MAX_METRIC_NAME);
    require(!INVISIBLE.matcher(name).find(), "the name of a metric contains control characters");
    require(Double.isFinite(value), "metric %s is %s, expected a finite number", name, value);
  }

  /** Of some metrics those that an update may carry. */
  static Map<String, Double> allowed(Map<String, Double> metrics) {
    Map<String, Double> allowed = new TreeMap<>();
    new TreeMap<>(metrics)
        .forEach((name, value) -> {
          try {
            checkMetric(name, value);
            if (allowed.size() < MAX_METRICS) {
              allowed.put(name, value);
            }
          } catch (UnreadableRecordException e) {
            // Left out.
          }
        });
    return allowed;
  }

  static void checkIdentity(String clientId, long session) {
    require(
        CLIENT_ID.matcher(clientId).matches(),
        "clientId of %d characters is not 1 to 128 of A-Z a-z 0-9 . _ -",
        clientId.length());
    require(session != 0, "session is 0, expected a non-zero number");
  }

  private static void require(boolean holds, String message, Object... values) {
    if (!holds) {
      throw new UnreadableRecordException(message.formatted(values));
    }
  }
}
