// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.Invitation;
import anabranch.client.protection.Opener;
import anabranch.client.protection.OpenerService;
import anabranch.client.round.ParticipantSettings;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.protocol.text.TextFile;
import anabranch.server.runs.sites.StandingOpener;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch opener}. */
@Command(
    name = "opener",
    sortOptions = false,
    description = {
      "Run an unmasking server for secure aggregation until Ctrl-C. It sees no values"
          + " and needs a site's ACLs.",
      "It records its answers in a file next to its key. Keep that file, or generate" + " new keys."
    })
final class OpenerCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--invitation",
      paramLabel = "FILE",
      description = "Invitation file to use instead of --config.")
  private Path invitation;

  @Option(
      names = "--key",
      paramLabel = "FILE",
      description =
          "This server's key from 'anabranch keys openers', for a directly published model. Without it, the server generates its own keys and answers in submitted runs.")
  private Path key;

  @Option(
      names = "--state",
      paramLabel = "DIR",
      description =
          "Without --key: the folder for its keys and answers (default: NAME.state beside the invitation).")
  private Path state;

  @Option(
      names = "--members",
      paramLabel = "FILE",
      description =
          "File with one site name and public key per line, as printed by 'clients list'."
              + " Only sums of these sites are unmasked; the file is reread for each sum."
              + " Without it, the job can invent sites.")
  private Path members;

  @Option(
      names = "--min-contributors",
      paramLabel = "N",
      defaultValue = "3",
      description = "Minimum number of sites in a sum (default: ${DEFAULT-VALUE}).")
  private int fewest;

  private List<String> reported = List.of();

  @Override
  public Integer call() throws IOException, ConfigException, InterruptedException {
    if (fewest < Masks.FEWEST_CONTRIBUTORS) {
      throw new ParameterException(
          spec.commandLine(), "--min-contributors must be at least 3, not " + fewest);
    }
    options.loadPlugins();
    if (key == null) {
      serveRuns();
      return 0;
    }
    if (state != null) {
      throw new ParameterException(spec.commandLine(), "pass either --key or --state");
    }
    OpenerKey own = OpenerKey.read(key);
    ParticipantSettings where =
        invitation == null ? configured() : Invitation.read(invitation).settings();
    PrintWriter out = spec.commandLine().getOut();
    Path notes = Path.of(key.toRealPath() + ".answered");
    try (FileChannel channel =
            FileChannel.open(
                Path.of(notes + ".lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        FileLock lock = channel.tryLock()) {
      if (lock == null) {
        throw new IllegalStateException(
            ("another unmasking server is using %s, and two could unmask different sums:"
                    + " stop the other one")
                .formatted(key));
      }
      if (members != null) {
        out.printf("%d members%n", members().size());
      }
      Opener opener = new Opener(own, fewest, members == null ? null : this::members, notes);
      out.printf(
          "unmasking server %d of %s%s%n",
          own.number(),
          own.openers().fingerprint(),
          members == null ? "; without --members it trusts the job's list of clients" : "");
      new OpenerService(opener, where.connection(), where.topics(), out::println).run();
    }
    return 0;
  }

  private void serveRuns() throws IOException, InterruptedException {
    if (invitation == null || members != null) {
      throw new ParameterException(
          spec.commandLine(),
          "pass --key for a directly published model, or --invitation without --members for submitted runs");
    }
    Invitation invited = Invitation.read(invitation);
    Path folder = state == null ? invitation.resolveSibling(invited.clientId() + ".state") : state;
    new StandingOpener(
            invited, folder.toAbsolutePath(), fewest, spec.commandLine().getOut()::println)
        .run();
  }

  private ParticipantSettings configured() throws ConfigException {
    FederationConfig config = options.load();
    return ParticipantSettings.of(config.topics(), FederationOptions.connection(config), "opener");
  }

  private Map<String, String> members() {
    MembersFile file;
    try {
      file = MembersFile.read(members);
    } catch (TextFile.RefusedException e) {
      throw new IllegalArgumentException("--members " + e.getMessage(), e);
    } catch (IOException e) {
      throw new IllegalArgumentException("--members %s cannot be read".formatted(members), e);
    }
    // The file is read for each sum, and one report of a line is enough.
    if (!file.warnings().equals(reported)) {
      reported = file.warnings();
      PrintWriter err = spec.commandLine().getErr();
      reported.forEach(warning -> err.println("warning: " + warning));
      err.flush();
    }
    Map<String, String> keys = file.keys();
    if (keys.size() < fewest || Set.copyOf(keys.values()).size() < keys.size()) {
      throw new IllegalArgumentException(
          "%s needs at least %d lines of a name and a key, each key once; it has %d"
              .formatted(members, fewest, keys.size()));
    }
    return keys;
  }
}
