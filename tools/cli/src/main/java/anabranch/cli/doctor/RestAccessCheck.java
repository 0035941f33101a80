// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Map;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestOptions;
import org.apache.flink.configuration.SecurityOptions;

/**
 * Whether Flink's REST API is closed to strangers. Whoever reaches it can cancel jobs and have all
 * machines of the cluster run code; no switch of the web UI changes that.
 */
final class RestAccessCheck implements Check {

  private static final String NAME = "rest access";

  @Override
  public String name() {
    return NAME;
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    return judge(examination.flink().settings());
  }

  /**
   * @param settings of the cluster
   */
  static Finding judge(Map<String, String> settings) {
    Configuration flink = Configuration.fromMap(settings);
    if (SecurityOptions.isRestSSLAuthenticationEnabled(flink)) {
      return Finding.ok(NAME, "requires a client certificate");
    }
    Problems problems = new Problems();
    if (!isLoopback(flink.get(RestOptions.BIND_ADDRESS))) {
      problems.warning(
          "anyone who can reach port %d of the JobManager can cancel jobs and run code"
                  .formatted(flink.get(RestOptions.PORT))
              + " without authentication",
          "set rest.bind-address to localhost, require certificates, or isolate the"
              + " network: see deploy/README.md");
    }
    return problems.orOk(NAME, "bound to loopback");
  }

  /** Flink listens everywhere where no address is named. */
  private static boolean isLoopback(String address) {
    try {
      return address != null && InetAddress.getByName(address).isLoopbackAddress();
    } catch (UnknownHostException e) {
      return false;
    }
  }
}
