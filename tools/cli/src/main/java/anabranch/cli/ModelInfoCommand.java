// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.StreamedModel;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Block;
import java.io.PrintWriter;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code anabranch model info}. */
@Command(
    name = "info",
    description = {
      "Verify the latest model and describe it.",
      "Exits with status 1 if there is no model."
    })
final class ModelInfoCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Override
  public Integer call() throws ConfigException {
    FederationConfig config = options.load();
    try (GlobalModelReader reader =
        GlobalModelReader.ofAllBlocks(FederationOptions.reach(config), config.topics())) {
      StreamedModel model = NewestModel.read(reader, config, false);
      model.verify();
      print(model, spec.commandLine().getOut());
      return 0;
    }
  }

  private static void print(StreamedModel model, PrintWriter out) {
    Announcement announcement = model.announcement();
    out.printf("federation    %s%n", announcement.federation());
    out.printf("version       %d%n", model.version());
    out.printf(
        "architecture  %s, %s%n", model.manifest().architecture(), ModelSize.of(model.manifest()));
    if (model.manifest().encryption() != null) {
      out.printf(
          "encrypted     by %s; its values were not read%n",
          model.manifest().encryption().cipher());
    }
    out.printf("announcement  %d%n", announcement.sequence());
    out.printf("incarnation   %d%n", announcement.incarnation());
    out.printf("state         %s %s%n%n", announcement.state(), announcement.displayedReason());
    TextTable table =
        new TextTable("block", "name", "version", "parameters", "segments", "published");
    for (BlockVersion version : announcement.blocks()) {
      Block block = model.manifest().blocks().get(version.block());
      table.row(
          block.index(),
          block.name(),
          version.version(),
          block.size(),
          model.manifest().segmentsOf(block.index()).size(),
          Instant.ofEpochMilli(version.publishedAt()).truncatedTo(ChronoUnit.SECONDS));
    }
    table.print(out);
  }
}
