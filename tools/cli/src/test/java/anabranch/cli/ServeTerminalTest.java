// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Digest;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ServeTerminalTest {

  private static final Plan PLAN =
      new Plan(
          71,
          0,
          3,
          List.of("north", "south"),
          new Assignment(List.of(0), List.of(), 1, 0, 0, 0),
          1,
          60_000,
          new TrainingSettings(1, 20, 0.02, 0.9, 0, Map.of()),
          EncodingSettings.DENSE_F32,
          List.of(),
          1_000);

  @Test
  void maskedRoundSaysWhenItWaitsForTheUnmaskingServers() {
    StringWriter text = new StringWriter();
    ServeTerminal terminal = new ServeTerminal(new PrintWriter(text), 2);
    terminal.show(List.of(), List.of());

    terminal.show(
        List.of(
            announcement(4, List.of()),
            announcement(5, List.of(new Ticket("north", Bytes.EMPTY, Bytes.EMPTY)))),
        List.of());

    assertThat(text.toString().lines())
        .containsExactly(
            "running  version 2, round 3 is waiting for north, south",
            "running  version 2, round 3 is waiting for the unmasking servers");
  }

  @Test
  void eachChangeOfProtectionIsPrintedOnce() {
    StringWriter text = new StringWriter();
    Protection masked = new Protection(Protection.Kind.MASKED, "", null, 31, 0, 0);

    new ServeTerminal(new PrintWriter(text), 2)
        .show(
            List.of(round(3, null), round(4, masked), round(5, masked), round(6, Protection.PLAIN)),
            List.of());

    assertThat(text.toString().lines().filter(line -> line.startsWith("privacy")))
        .containsExactly(
            "privacy  round 4, updates are masked (secure aggregation)",
            "privacy  round 6, updates are not protected from the job");
  }

  @Test
  void outlierIsPrintedAgainAfterAnOrdinaryRound() {
    StringWriter text = new StringWriter();
    ServeTerminal terminal = new ServeTerminal(new PrintWriter(text), 2);

    for (long round = 1; round <= 5; round++) {
      RoundReceipts receipts =
          new RoundReceipts(
              round, round, RoundOutcome.COMPLETED, List.of(new Receipt("north", Outcome.FOLDED)));
      terminal.show(
          List.of(round(round + 1, null).withReceipts(receipts)),
          round == 3
              ? List.of()
              : List.of(new SiteNotice(round, "north", SiteNotice.Kind.OUTLIER, "large")));
    }

    assertThat(text.toString().lines().filter(line -> line.startsWith("notice")))
        .containsExactly("notice   round 1, north: large", "notice   round 4, north: large");
  }

  private static Announcement round(long round, Protection protection) {
    Plan plan =
        new Plan(
            round,
            0,
            round,
            PLAN.cohort(),
            PLAN.assignment(),
            1,
            60_000,
            PLAN.training(),
            PLAN.encoding(),
            List.of(),
            1_000,
            null,
            0,
            protection);
    return announcement(round, plan, List.of());
  }

  private static Announcement announcement(long sequence, List<Ticket> opening) {
    return announcement(sequence, PLAN, opening);
  }

  private static Announcement announcement(long sequence, Plan plan, List<Ticket> opening) {
    return new Announcement(
        "clinics",
        1,
        sequence,
        2,
        Digest.of(new byte[32]),
        List.of(),
        Announcement.State.RUNNING,
        "",
        plan,
        null,
        opening,
        List.of(),
        null,
        List.of(),
        null);
  }
}
