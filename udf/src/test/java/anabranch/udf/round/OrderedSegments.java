// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;

/** What the segments of a model rely on, asked of every order. */
final class OrderedSegments {

  /** The largest product of a grid, in units, as {@code FixedPointGrid} promises it. */
  private static final double MOST_UNITS = 0x1p51;

  /** Bounds of values in the tests' configurations, as an exponent of two. */
  private static final int MAX_EXPONENT = 16;

  private record Folded(RecordId id, int segment) {}

  private record Update(String clientId, long session, long planId) {}

  /** What was folded of the open rounds and not taken back. */
  private final Map<Folded, Order.Fold> open = new HashMap<>();

  /** What versions were made of. */
  private final Set<Folded> counted = new HashSet<>();

  private final long[] nextNumber;
  private final RoundTerms[] terms;

  OrderedSegments(int segments) {
    nextNumber = new long[segments];
    terms = new RoundTerms[segments];
  }

  void obey(Order next) {
    int segment = next.segment();
    assertThat(next.number()).as("%s", next).isEqualTo(nextNumber[segment]++);
    if (next instanceof Order.Begin begin) {
      terms[segment] = begin.terms();
    } else if (next instanceof Order.Fold fold) {
      assertThat(terms[segment]).as("a round is open for %s", fold).isNotNull();
      obey(fold);
    } else if (next instanceof Order.Step || next instanceof Order.Discard) {
      terms[segment] = null;
      open.keySet().stream()
          .filter(id -> id.segment() == segment && next instanceof Order.Step)
          .forEach(counted::add);
      open.keySet().removeIf(id -> id.segment() == segment);
    }
  }

  private void obey(Order.Fold fold) {
    Folded id = new Folded(fold.payload(), fold.segment());
    if (fold.weight() < 0) {
      Order.Fold before = open.remove(id);
      assertThat(before).as("what %s takes back", fold).isNotNull();
      assertThat(fold.weight()).isEqualTo(-before.weight());
      assertThat(fold.scale()).isEqualTo(before.scale());
      return;
    }
    assertThat(counted).as("what was folded before %s", fold).doesNotContain(id);
    assertThat(open.put(id, fold)).as("what was folded before %s", fold).isNull();
    RoundTerms round = terms[fold.segment()];
    double largest = Math.scalb(1.0, MAX_EXPONENT - round.unitExponent()) * fold.weight();
    assertThat(
            largest / (round.bands().finer() ? round.bands().unit(round.bands().of(largest)) : 1))
        .as("units of %s", fold)
        .isLessThanOrEqualTo(MOST_UNITS);
  }

  /** Each update is in a version with all its parts and their segments, or with none. */
  void assertFoldedAsAWhole(List<RecordHeader.Update> sent) {
    Map<Update, Integer> parts = new HashMap<>();
    for (RecordHeader.Update header : sent) {
      long times =
          IntStream.of(header.segments())
              .filter(segment -> counted.contains(new Folded(header.id(), segment)))
              .count();
      assertThat(times).as("%s", header).isIn(0L, (long) header.segments().length);
      if (times > 0) {
        Update update = new Update(header.clientId(), header.session(), header.planId());
        int left = parts.getOrDefault(update, header.parts()) - 1;
        parts.put(update, left);
      }
    }
    assertThat(parts.values()).as("parts that are missing").allMatch(left -> left == 0);
  }
}
