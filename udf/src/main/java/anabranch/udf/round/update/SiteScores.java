// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Contribution;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The scores that sites gave one version. Sites differ in how hard their cases are, so two versions
 * are compared at the sites that scored both.
 *
 * @param bySite empty if only the mean is known
 */
@Internal
public record SiteScores(SortedMap<String, SiteScores.Entry> bySite) {
  public static final SiteScores NONE = new SiteScores(Collections.emptySortedMap());

  /** Waiting for a common site pays if one is expected within so many rounds. */
  private static final int EXPECTED_WAIT = 5;

  /** The sites that scored the best version may have left for good. */
  private static final int LONGEST_WAIT = 20;

  /** A site's score, and the rows that it was measured on. */
  public record Entry(double value, long rows) {}

  public static SiteScores of(String metric, List<Contribution> contributions) {
    SortedMap<String, Entry> bySite = new TreeMap<>();
    for (Contribution each : contributions) {
      if (each.metrics().containsKey(metric)) {
        long rows = HeldOutRows.weigh(metric) ? HeldOutRows.of(each) : each.weight();
        bySite.put(each.clientId(), new Entry(each.metrics().get(metric), rows));
      }
    }
    return new SiteScores(bySite);
  }

  /**
   * How much higher this version scores than the best; empty if they cannot be compared yet.
   *
   * @param ofMeans the difference of their means. It decides if the sites are the same, or if
   *     cohorts are random samples that rarely overlap
   * @param population the sites that a round can select
   * @param age the versions since the best
   */
  public OptionalDouble difference(SiteScores best, double ofMeans, int population, long age) {
    if (bySite.isEmpty() || best.bySite.isEmpty() || bySite.keySet().equals(best.bySite.keySet())) {
      return OptionalDouble.of(ofMeans);
    }
    if ((long) EXPECTED_WAIT * bySite.size() * best.bySite.size() < population) {
      return OptionalDouble.of(ofMeans);
    }
    double sum = 0;
    double rows = 0;
    for (Map.Entry<String, Entry> site : bySite.entrySet()) {
      Entry before = best.bySite.get(site.getKey());
      if (before != null) {
        sum += site.getValue().rows * (site.getValue().value - before.value);
        rows += site.getValue().rows;
      }
    }
    if (rows > 0) {
      return OptionalDouble.of(sum / rows);
    }
    return age > LONGEST_WAIT ? OptionalDouble.of(ofMeans) : OptionalDouble.empty();
  }

  /** Each site's id, score and rows, without a count. */
  public byte[] toBytes() {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (DataOutputStream out = new DataOutputStream(bytes)) {
      for (Map.Entry<String, Entry> site : bySite.entrySet()) {
        out.writeUTF(site.getKey());
        out.writeDouble(site.getValue().value);
        out.writeLong(site.getValue().rows);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return bytes.toByteArray();
  }

  public static SiteScores fromBytes(byte[] bytes) {
    SortedMap<String, Entry> bySite = new TreeMap<>();
    try (DataInputStream in = new DataInputStream(new ByteArrayInputStream(bytes))) {
      while (in.available() > 0) {
        bySite.put(in.readUTF(), new Entry(in.readDouble(), in.readLong()));
      }
    } catch (IOException e) {
      throw new UncheckedIOException("the scores of the best version are damaged", e);
    }
    return new SiteScores(bySite);
  }
}
