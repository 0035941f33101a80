// SPDX-License-Identifier: Apache-2.0
package anabranch.training.cli;

import anabranch.cli.BandwidthConverter;
import anabranch.cli.FederationOptions;
import anabranch.cli.ImplementationVersion;
import anabranch.cli.MemoryConverter;
import anabranch.client.invitation.Invitation;
import anabranch.client.link.Bandwidth;
import anabranch.client.protection.PrivacyFloor;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.train.LocalTrainer;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.signature.ClientKey;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.data.LocalData;
import anabranch.training.data.Partition;
import anabranch.training.fleet.FleetData;
import anabranch.training.torch.AbsentLabelMasking;
import anabranch.training.torch.TorchTrainer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.apache.flink.configuration.MemorySize;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch client}. */
@Command(
    name = "client",
    sortOptions = false,
    description = {
      "Takes part in a federation with data of its own, until Ctrl-C, with which it leaves.",
      "After a crash, start it again with the same arguments: it goes on where it stood and is"
          + " counted once. While the cluster is away it tries again.",
      "It ends with 1 when the cluster refuses it or its state cannot be used, with 2 for wrong"
          + " arguments, with 130 after Ctrl-C."
    })
final class ClientCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--invitation",
      paramLabel = "FILE",
      description =
          "what './anabranch invite' wrote: it says who this client is and where its federation lies,"
              + " so --id, --config and --set are not needed")
  private Path invitation;

  @Option(
      names = "--id",
      paramLabel = "ID",
      description = "name of this client; no other may have it")
  private String id;

  @Option(
      names = "--dataset",
      paramLabel = "NAME",
      defaultValue = "fashion-mnist",
      description = "data set: fashion-mnist or hospital (default: ${DEFAULT-VALUE})")
  private String dataset;

  @Option(
      names = "--data",
      paramLabel = "DIR",
      description = "folder with the data set's files (default: those that are shipped)")
  private Path data;

  @Option(
      names = "--share",
      paramLabel = "I/N",
      defaultValue = "1/1",
      converter = Share.Converter.class,
      description = "train on share I of N of the data (default: ${DEFAULT-VALUE}, all of them)")
  private Share share;

  @Option(
      names = "--partition",
      defaultValue = "iid",
      description =
          "how the data are divided into shares: "
              + Partition.NOTATIONS
              + " (default: ${DEFAULT-VALUE})")
  private String partition;

  @Option(
      names = "--held-out",
      paramLabel = "PART",
      defaultValue = "0.1",
      description =
          "part of the share that is never trained on: the received model is measured with it"
              + " (default: ${DEFAULT-VALUE})")
  private double heldOut;

  @Option(
      names = "--memory",
      paramLabel = "SIZE",
      defaultValue = "0b",
      converter = MemoryConverter.class,
      description =
          "memory that training may take beyond what the client has when it is idle, such as 200mb:"
              + " larger batches go through the network in parts, and it sits out plans that take more"
              + " even so (default: not said)")
  private MemorySize memory;

  @Option(
      names = "--uplink",
      paramLabel = "RATE",
      converter = BandwidthConverter.class,
      description = "sends no faster, such as 1mbit a second (default: as fast as it goes)")
  private Bandwidth uplink = Bandwidth.UNLIMITED;

  @Option(
      names = "--downlink",
      paramLabel = "RATE",
      converter = BandwidthConverter.class,
      description = "receives no faster, such as 10mbit a second (default: as fast as it goes)")
  private Bandwidth downlink = Bandwidth.UNLIMITED;

  @Option(
      names = "--rest",
      description =
          "leaves while the federation can do without it, and comes back by itself (cohort.reserve)")
  private boolean rest;

  @Option(
      names = "--state",
      paramLabel = "DIR",
      description =
          "folder for what it must remember through a crash (default:"
              + " $XDG_STATE_HOME/anabranch/FEDERATION/client-ID, with ~/.local/state where that"
              + " is not set)")
  private Path state;

  @Option(
      names = "--key",
      paramLabel = "FILE",
      description =
          "signs all that it writes with this key, which './anabranch clients key' makes and an"
              + " operator enrols; needed with 'auth: signed'")
  private Path key;

  @Option(names = "--mask-absent-labels", hidden = true)
  private boolean maskAbsentLabels;

  @Mixin private FloorOptions floor;

  @Override
  public Integer call() throws Exception {
    requireWho();
    options.loadPlugins();
    FederationConfig config = invitation == null ? options.load() : FederationOptions.defaults();
    ParticipantSettings settings =
        settings(invitation == null ? configured(config) : invited()).withFloor(floor(config));
    LocalData samples = samples(config.seed());
    String servers = settings.connection().bootstrapServers();
    ClientLog log = new ClientLog(servers, spec.commandLine().getOut());
    LocalTrainer trainer = new TorchTrainer().on(samples);
    if (maskAbsentLabels) {
      spec.commandLine()
          .getErr()
          .println(
              "warning: --mask-absent-labels is deprecated; set training.mask-absent-labels in the federation's configuration");
      trainer = new AbsentLabelMasking(trainer);
    }
    try (Participant participant = new Participant(settings, trainer, log)) {
      Runtime.getRuntime().addShutdownHook(new Thread(participant::close, "leave-federation"));
      log.begin(settings);
      participant.start();
      Throwable cause = log.awaitStop();
      if (cause == null) {
        return 0;
      }
      throw new IllegalStateException(
          "client %s gave up: %s".formatted(settings.clientId(), ClientLog.words(cause)), cause);
    }
  }

  private PrivacyFloor floor(FederationConfig config) {
    try {
      PrivacyFloor least = floor.floor(config);
      least.caveats().forEach(spec.commandLine().getOut()::println);
      return least;
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private void requireWho() {
    if (invitation == null && id == null) {
      throw new ParameterException(
          spec.commandLine(), "who is this client? Give its --invitation, or a name by --id");
    }
    if (invitation != null && (id != null || options.isChosen())) {
      throw new ParameterException(
          spec.commandLine(),
          "the invitation says who this client is and where its federation lies: leave out --id,"
              + " --config and --set");
    }
  }

  private ParticipantSettings invited() throws IOException {
    ParticipantSettings settings = Invitation.read(invitation).settings();
    if (key == null) {
      return settings;
    }
    if (settings.key() != null) {
      throw new ParameterException(
          spec.commandLine(),
          "the invitation has a key, and that is the one that counts: leave out --key");
    }
    return settings.withKey(ClientKey.read(key));
  }

  private ParticipantSettings configured(FederationConfig config) throws IOException {
    if (key == null && config.signed()) {
      throw new ParameterException(
          spec.commandLine(),
          ("federation '%s' takes signed records only: ask its operator for an invitation, or make a"
                  + " key with './anabranch clients key --out %s.pem', have it enrolled, and give it"
                  + " with --key %2$s.pem")
              .formatted(config.federation(), id));
    }
    try {
      return ParticipantSettings.of(config.topics(), FederationOptions.connection(config), id)
          .withKey(key == null ? null : ClientKey.read(key));
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private ParticipantSettings settings(ParticipantSettings who) {
    Path folder = state == null ? StateFolder.of(who.topics().federation(), who.clientId()) : state;
    return who.withMemory(memory.getBytes())
        .withAgent(new ImplementationVersion().getVersion()[0])
        .withLine(uplink, downlink)
        .withState(folder)
        .resting(rest);
  }

  private LocalData samples(long seed) throws IOException {
    try {
      return new FleetData(
              DatasetCatalog.named(dataset), data, partition, share.of(), seed, heldOut)
          .share(share.number() - 1);
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }
}
