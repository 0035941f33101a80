// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.udf.choice.Plugins;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.stream.Stream;

/**
 * A local federation as a program, for clients in other languages: {@code anabranch.simulate} of
 * the Python package starts it. Its arguments are settings of the form {@code key=value}. It says
 * on standard output how far it is:
 *
 * <pre>
 * broker localhost:PORT      the topics are there: now the model is published, then a line comes in
 * job http://localhost:PORT  the job runs, and this is Flink's web UI
 * failed REASON              the end
 * </pre>
 *
 * <p>It stops at a termination signal or at the end of its standard input, so it never outlives the
 * process that started it.
 */
final class LocalFederationMain {

  private static final long LOOK_MILLIS = 500;

  private LocalFederationMain() {}

  public static void main(String[] settings) {
    try (LocalFederation federation =
        LocalFederation.of(loadPlugins(settings)).withoutModel().prepare()) {
      say("broker " + federation.connection().bootstrapServers());
      if (hasLine(System.in)) {
        federation.submit(JobStart.PLAIN);
        say("job " + federation.webUi());
        follow(federation);
      }
    } catch (Exception e) {
      // Whatever it is, somebody waits to hear of it.
      String reason = e.getMessage() == null ? e.toString() : e.getMessage();
      say("failed " + reason.replace('\n', ' '));
    }
    // Threads of Flink and Kafka would keep this JVM.
    System.exit(0);
  }

  /** Loads the jar of each {@code --plugin=JAR} and returns the other arguments. */
  private static String[] loadPlugins(String[] arguments) {
    String option = "--plugin=";
    Plugins.install(
        Stream.of(arguments)
            .filter(argument -> argument.startsWith(option))
            .map(argument -> Path.of(argument.substring(option.length())))
            .toList());
    return Stream.of(arguments).filter(each -> !each.startsWith(option)).toArray(String[]::new);
  }

  private static void say(String line) {
    System.out.println(line);
    System.out.flush();
  }

  /** Looks after the job until the end of the input. */
  private static void follow(LocalFederation federation) throws Exception {
    Thread input = new Thread(LocalFederationMain::awaitEnd, "await-end-of-input");
    input.setDaemon(true);
    input.start();
    RestartWatch restarts = new RestartWatch(federation);
    while (input.isAlive()) {
      federation.requireHealth();
      restarts.requireProgress();
      input.join(LOOK_MILLIS);
    }
  }

  private static void awaitEnd() {
    try {
      while (hasLine(System.in)) {
        // What comes behind the first line means nothing.
      }
    } catch (IOException e) {
      // So this is the end.
    }
  }

  private static boolean hasLine(InputStream input) throws IOException {
    int next = input.read();
    while (next != '\n' && next >= 0) {
      next = input.read();
    }
    return next >= 0;
  }
}
