// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.SiteNotice;
import java.io.PrintWriter;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;

/** Prints what {@code serve} reads from the plans topic. */
final class ServeTerminal {
  private final PrintWriter out;

  /** A large site is an outlier in every round; once on the terminal is enough. */
  private final Set<String> outliers = new HashSet<>();

  private long lastFailed;

  ServeTerminal(PrintWriter out) {
    this.out = out;
  }

  void show(List<Announcement> news, List<SiteNotice> notices) {
    for (SiteNotice notice : notices) {
      if (notice.kind() != SiteNotice.Kind.OUTLIER || outliers.add(notice.clientId())) {
        out.printf("notice   round %d, %s%n", notice.round(), notice.describe());
      }
    }
    for (Announcement each : news) {
      RoundReceipts closed = each.receipts();
      if (closed != null && closed.round() > lastFailed && !closed.outcome().advice().isEmpty()) {
        lastFailed = closed.round();
        out.printf("failed   round %d, %s%n", closed.round(), closed.outcome());
      }
      out.printf(
          "%-8s version %d, %s%n",
          each.state().name().toLowerCase(Locale.ROOT), each.modelVersion(), status(each));
    }
  }

  private static String status(Announcement news) {
    Plan plan = news.plan();
    if (plan == null) {
      return news.stateReason().isEmpty() ? "waiting for clients" : news.stateReason();
    }
    return "round %d is waiting for %s"
        .formatted(
            plan.round(),
            plan.cohort().isEmpty() ? "its cohort" : String.join(", ", plan.cohort()));
  }
}
