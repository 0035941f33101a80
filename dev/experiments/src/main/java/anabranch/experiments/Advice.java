// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.ArrayList;
import java.util.List;

/**
 * The tables on top of an experiment's page: what to choose, and what publications claim beside
 * what is found here.
 */
public final class Advice {

  private final List<List<String>> choices = new ArrayList<>();
  private final List<List<String>> claims = new ArrayList<>();

  /** Adds what to take in a situation, and what that costs. */
  public Advice choose(String situation, String choice, String price) {
    choices.add(List.of(situation, choice, price));
    return this;
  }

  /** Adds a publication's claim. */
  public Advice claim(String source, String claim, String found) {
    claims.add(List.of(source, claim, found));
    return this;
  }

  void write(Page page) {
    table(page, choices, "if", "choose", "at this price, in the published runs");
    table(page, claims, "source", "its claim", "in the published runs");
  }

  private static void table(Page page, List<List<String>> rows, String... titles) {
    if (!rows.isEmpty()) {
      page.header(titles);
      rows.forEach(page::row);
      page.space();
    }
  }
}
