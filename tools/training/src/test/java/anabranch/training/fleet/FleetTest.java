// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.link.Traffic;
import anabranch.client.testkit.ScriptedFederation;
import anabranch.client.testkit.SentRecords;
import anabranch.client.testkit.TestModel;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Receipt;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReceipts;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import anabranch.training.torch.TorchTrainer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class FleetTest {

  private static final int HEAP_MEGABYTES = 192;

  /** Of which a tenth is held out. */
  private static final int IMAGES = 300;

  /** Memory that the one member declares. */
  private static final List<Device> NOT_SAID = Device.of(List.of(0L));

  @TempDir static Path images;

  @BeforeAll
  static void writeImages() throws IOException {
    RandomImages.write(images, IMAGES);
  }

  @Test
  void membersInThisJvmShareATrainerAndHaveTheirOwnShares() throws Exception {
    try (ScriptedFederation federation = federation("fleet-threads");
        SentRecords sent = new SentRecords(federation)) {
      try (Fleet fleet =
          Fleet.start(
              settings(federation),
              FleetClient.sharing(new TorchTrainer(), data(3).shares()),
              client -> sent)) {
        assertThat(fleet.size()).isEqualTo(3);
        playARound(federation, sent, fleet);
      }
      for (int member = 0; member < 3; member++) {
        assertThat(sent.awaitCheckIn().status()).isEqualTo(ClientCheckIn.Status.LEAVING);
      }
    }
  }

  @Test
  @Tag("full")
  void memberInItsOwnProcessDoesAndTellsTheSame() throws Exception {
    try (ScriptedFederation federation = federation("fleet-processes");
        SentRecords sent = new SentRecords(federation)) {
      try (Fleet fleet =
          Fleet.startProcesses(
              settings(federation), data(1), NOT_SAID, HEAP_MEGABYTES, client -> sent)) {
        playARound(federation, sent, fleet);
      }
      assertThat(sent.awaitCheckIn().status()).isEqualTo(ClientCheckIn.Status.LEAVING);
      assertThat(ProcessHandle.current().children()).isEmpty();
    }
  }

  @Test
  void processThatDiesIsToldOf() throws Exception {
    try (ScriptedFederation federation = federation("fleet-death");
        SentRecords sent = new SentRecords(federation);
        Fleet fleet =
            Fleet.startProcesses(
                settings(federation), data(1), NOT_SAID, HEAP_MEGABYTES, client -> sent)) {
      assertThat(fleet.size()).isEqualTo(1);
      long pid = killOnlyChild();

      sent.awaitEvent(
          "stopped the process of client-000 (%d) exited unexpectedly with code 137"
              .formatted(pid));
    }
  }

  @Test
  @Tag("full")
  void processThatCannotBeginSaysWhy() throws Exception {
    FleetData missing =
        new FleetData(DatasetCatalog.FASHION_MNIST, Path.of("no-such-folder"), "iid", 1, 1, 0);
    try (ScriptedFederation federation = federation("fleet-no-data");
        SentRecords sent = new SentRecords(federation);
        Fleet fleet =
            Fleet.startProcesses(
                settings(federation), missing, NOT_SAID, HEAP_MEGABYTES, client -> sent)) {
      assertThat(fleet.size()).isEqualTo(1);
      assertThat(sent.awaitEventThat(event -> event.startsWith("stopped")))
          .contains("no-such-folder", "train-images-idx3-ubyte");
    }
  }

  private static void playARound(ScriptedFederation federation, SentRecords sent, Fleet fleet)
      throws Exception {
    for (int member = 0; member < fleet.size(); member++) {
      assertThat(sent.awaitCheckIn().samples()).isEqualTo(IMAGES * 9 / 10 / fleet.size());
    }
    Plan plan = federation.plan(1, List.of("client-000"), List.of(0, 1));
    federation.announce(plan, null);
    ClientUpdate update = sent.awaitUpdate();
    sent.awaitEvent("sent 1");
    federation.announce(
        null,
        new RoundReceipts(
            plan.planId(),
            1,
            RoundOutcome.COMPLETED,
            List.of(new Receipt("client-000", Outcome.FOLDED))));
    sent.awaitEvent("receipt 1 FOLDED");

    assertThat(update.samples()).isEqualTo(IMAGES * 9 / 10 / fleet.size());
    assertThat(update.metrics()).containsKeys("loss", "heldOutAccuracy");
    Traffic traffic = fleet.traffic();
    assertThat(traffic.uplinkBytes()).isGreaterThan(200_000);
    assertThat(traffic.downlinkBytes()).isGreaterThan(200_000);
  }

  private static long killOnlyChild() throws Exception {
    List<ProcessHandle> children = ProcessHandle.current().children().toList();
    assertThat(children).hasSize(1);
    children.get(0).destroyForcibly();
    children.get(0).onExit().get(2, TimeUnit.MINUTES);
    return children.get(0).pid();
  }

  private static ScriptedFederation federation(String name) {
    ModelDefinition model = Architecture.MLP.define(Map.of());
    return new ScriptedFederation(name, new TestModel(model.manifest(4), model.initialWeights(1)));
  }

  private static FleetSettings settings(ScriptedFederation federation) {
    return FleetSettings.of(federation.topics, federation.connection);
  }

  private static FleetData data(int clients) {
    return new FleetData(DatasetCatalog.FASHION_MNIST, images, "iid", clients, 1, 0.1);
  }
}
