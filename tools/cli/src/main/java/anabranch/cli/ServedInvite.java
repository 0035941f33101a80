// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.server.runs.store.Documents;
import anabranch.udf.choice.Plugins;
import java.io.IOException;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;

/**
 * Runs {@code anabranch invite} in the JVM of {@code serve}, which has Kafka's clients loaded. The
 * Python launcher asks for this first, and starts a JVM if the answer has no status.
 */
final class ServedInvite {

  /** Below {@code /runs/} on the dashboard's port. */
  static final String ROUTE = "invite";

  private static final List<String> OPTIONS_WITH_FILES =
      List.of("--config", "--set", "--plugin", "--properties");

  /**
   * @param folder the working directory of the user's command
   * @param typed as in {@link CommandName}
   * @param arguments those after {@code invite}
   */
  record Request(String folder, String typed, List<String> arguments) {}

  private ServedInvite() {}

  /** One at a time, so that two invitations cannot both find a name free. */
  static synchronized String answer(byte[] body) throws Exception {
    Request request = Documents.decode("the request", body, Request.class);
    String[] arguments =
        Stream.concat(Stream.of(ROUTE), request.arguments().stream()).toArray(String[]::new);
    if (!meansTheSameHere(request.folder(), arguments)) {
      return Documents.encode(Map.of());
    }
    StringWriter out = new StringWriter();
    StringWriter err = new StringWriter();
    CommandName name = new CommandName(request.typed());
    CommandLine commands =
        Anabranch.commandLine(InviteCommand.class)
            .setOut(name.substituteIn(out))
            .setErr(name.substituteIn(err));
    int status = Plugins.callWith(List.of(), () -> commands.execute(arguments));
    return Documents.encode(Map.of("status", status, "out", out.toString(), "err", err.toString()));
  }

  /**
   * Whether the command uses only files in the server's working directory. Other paths may lead
   * elsewhere for the server, such as {@code /dev/stdin} or the private {@code /tmp} of a service.
   */
  private static boolean meansTheSameHere(String folder, String[] arguments) throws IOException {
    Path here = Path.of("").toRealPath();
    if (!here.toString().equals(folder)
        || !Files.isWritable(here)
        || Stream.of(arguments).anyMatch(argument -> argument.startsWith("@"))) {
      return false;
    }
    try {
      ParseResult invite =
          Anabranch.commandLine(InviteCommand.class).parseArgs(arguments).subcommand();
      Path output = here.resolve(invite.matchedOptionValue("--output", here)).normalize();
      return output.startsWith(here)
          && !invite.isUsageHelpRequested()
          && OPTIONS_WITH_FILES.stream().noneMatch(invite::hasMatchedOption);
    } catch (ParameterException e) {
      return false;
    }
  }
}
