// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The tables at the top of an experiment's page: recommended settings, and published claims
 * compared with the results. A row is omitted until all its {@link Figures} have been measured.
 */
public final class Advice {

  private final List<List<String>> choices = new ArrayList<>();
  private final List<List<String>> claims = new ArrayList<>();

  /** Recommends a setting whose cost is plain text. */
  public Advice choose(String situation, String choice, String cost) {
    return add(choices, situation, choice, cost, new double[0]);
  }

  /** Recommends a setting whose cost is a format string for the figures. */
  public Advice choose(String situation, String choice, String cost, double... figures) {
    return add(choices, situation, choice, cost, figures);
  }

  /** Compares a publication's claim with a finding in plain text. */
  public Advice claim(String source, String claim, String found) {
    return add(claims, source, claim, found, new double[0]);
  }

  /** Compares a publication's claim with a finding that is a format string for the figures. */
  public Advice claim(String source, String claim, String found, double... figures) {
    return add(claims, source, claim, found, figures);
  }

  private Advice add(
      List<List<String>> rows, String first, String second, String text, double[] figures) {
    if (Arrays.stream(figures).allMatch(Double::isFinite)) {
      Object[] values = Arrays.stream(figures).boxed().toArray();
      rows.add(List.of(first, second, values.length == 0 ? text : Page.format(text, values)));
    }
    return this;
  }

  void write(Page page) {
    table(page, choices, "Situation", "Setting", "Effect");
    table(page, claims, "Source", "Claim", "Measured here");
  }

  private static void table(Page page, List<List<String>> rows, String... titles) {
    if (!rows.isEmpty()) {
      page.header(titles);
      rows.forEach(page::row);
      page.space();
    }
  }
}
