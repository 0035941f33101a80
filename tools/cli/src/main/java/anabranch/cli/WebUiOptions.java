// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.kafka.broker.BrokerStartException;
import anabranch.kafka.broker.FreePort;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Where the Flink web UI of {@code serve} listens. */
final class WebUiOptions {

  private static final int MAX_PORT = 65_535;

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  @Option(
      names = "--web-port",
      paramLabel = "PORT",
      defaultValue = "0",
      description =
          "Port of Flink's web UI, which listens on localhost only (default: a free one).")
  private int port;

  /**
   * Returns the port, or 0 for a free one. Flink would report a taken port only after the broker
   * has started, and without naming the option.
   *
   * @param dashboardPort the value of {@code --port}, which is checked too
   * @param brokerPorts the ports on which the broker is going to listen
   */
  int availablePort(int dashboardPort, int... brokerPorts) {
    requireOwn("--web-port", port, brokerPorts);
    requireOwn("--port", dashboardPort, brokerPorts);
    if (port != 0 && port == dashboardPort) {
      throw usage("--port and --web-port are both %d: choose different ports".formatted(port));
    }
    try {
      FreePort.require(port);
    } catch (BrokerStartException e) {
      throw new IllegalStateException("--web-port: " + e.getMessage());
    }
    return port;
  }

  private void requireOwn(String option, int chosen, int... brokerPorts) {
    if (chosen < 0 || chosen > MAX_PORT) {
      throw usage("%s must be from 0 to %d, not %d".formatted(option, MAX_PORT, chosen));
    }
    for (int brokerPort : brokerPorts) {
      if (chosen == brokerPort) {
        throw usage("%s %d is a port of the broker: choose another".formatted(option, chosen));
      }
    }
  }

  private ParameterException usage(String message) {
    return new ParameterException(spec.commandLine(), message);
  }
}
