// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.RosterTopic;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.Bytes;
import anabranch.protocol.message.Enrolment;
import java.io.PrintWriter;
import java.time.Instant;
import java.util.HexFormat;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code anabranch clients enrol}. */
@Command(
    name = "enrol",
    description = {
      "Enroll a site's public key, replacing any previous key for that name.",
      "Takes effect immediately, also for a site that is already waiting."
    })
final class ClientsEnrolCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Parameters(paramLabel = "ID", description = "Site name.")
  private String id;

  @Option(
      names = "--key",
      paramLabel = "PUBLIC",
      required = true,
      description = "Public key printed by 'anabranch clients key' on the site's machine.")
  private String key;

  @Mixin private SampleBoundOption sampleBound;

  @Override
  public Integer call() throws ConfigException {
    Enrolment unbounded = enrolment();
    FederationConfig config = options.load();
    Enrolment enrolment =
        new Enrolment(
            id,
            unbounded.key(),
            unbounded.enrolledAt(),
            null,
            sampleBound.value(config, spec.commandLine()));
    RosterTopic roster = new RosterTopic(FederationOptions.reach(config), config.topics());
    PrintWriter out = spec.commandLine().getOut();
    enrol(enrolment, roster, roster.read().get(id), out);
    if (!config.signed()) {
      out.println("signatures are not required yet: auth is open");
    }
    return 0;
  }

  /**
   * Gives a name to a key and says so.
   *
   * @param before what the roster has of the name; null if it has nothing
   */
  static void enrol(Enrolment enrolment, RosterTopic roster, Enrolment before, PrintWriter out) {
    roster.write(enrolment);
    boolean replaces =
        before != null && before.revokedAt() == null && !before.key().equals(enrolment.key());
    out.printf(
        "%s is enrolled%s%n",
        enrolment.clientId(), replaces ? ", and its previous key is no longer valid" : "");
    if (before != null && before.evaluator() && !enrolment.evaluator()) {
      out.println("It was an evaluator, and may train from now on");
    }
    if (enrolment.maxSamples() != null) {
      out.printf("At most %d of its samples count%n", enrolment.maxSamples());
    } else if (before != null && before.maxSamples() != null) {
      out.printf(
          "Its limit of %d samples is removed; pass --max-samples to keep one%n",
          before.maxSamples());
    }
  }

  private Enrolment enrolment() {
    try {
      return new Enrolment(id, Bytes.of(HexFormat.of().parseHex(key)), Instant.now(), null);
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }
}
