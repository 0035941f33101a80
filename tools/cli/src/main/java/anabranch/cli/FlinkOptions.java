// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.server.flink.FlinkAccess;
import anabranch.server.flink.FlinkRest;
import java.nio.file.Path;
import java.util.Optional;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** How a command reaches a protected Flink cluster. Secrets are given only as files. */
final class FlinkOptions {

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  @Option(
      names = "--flink-ca",
      paramLabel = "FILE",
      description =
          "Certificates to trust for an https address, as PEM or DER (default: those of Java).")
  private Path ca;

  @Option(
      names = "--flink-cert",
      paramLabel = "FILE",
      description = "Client certificate for mutual TLS, as PEM.")
  private Path certificate;

  @Option(
      names = "--flink-key",
      paramLabel = "FILE",
      description = "Its private key, as unencrypted PEM (default: the key in --flink-cert).")
  private Path key;

  @Option(
      names = "--flink-token-file",
      paramLabel = "FILE",
      description = "File with a bearer token for a proxy in front of Flink.")
  private Path token;

  @Option(
      names = "--flink-password-file",
      paramLabel = "FILE",
      description = "File with USER:PASSWORD for a proxy that uses Basic authentication.")
  private Path password;

  /**
   * @param url the value of {@code --flink}, or null
   */
  Optional<FlinkRest> client(String url) {
    try {
      FlinkAccess access = new FlinkAccess(ca, certificate, key, token, password);
      if (url == null) {
        if (!access.equals(FlinkAccess.NONE)) {
          throw new IllegalArgumentException("certificates and logins for Flink need --flink");
        }
        return Optional.empty();
      }
      FlinkRest rest = new FlinkRest(url, access);
      if (url.contains("@")) {
        spec.commandLine()
            .getErr()
            .println(
                "warning  the login in --flink is not sent, and other users of this machine can see it: move it to --flink-password-file");
      }
      return Optional.of(rest);
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage());
    }
  }
}
