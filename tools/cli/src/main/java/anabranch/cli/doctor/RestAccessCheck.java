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
      return Finding.ok(NAME, "for those alone who have a certificate");
    }
    Problems problems = new Problems();
    if (!isLoopback(flink.get(RestOptions.BIND_ADDRESS))) {
      problems.warning(
          "whoever reaches port %d of the JobManager can cancel jobs and run code: nobody is asked"
                  .formatted(flink.get(RestOptions.PORT))
              + " for a name",
          "set rest.bind-address to localhost, ask for certificates, or keep all others off that"
              + " network: see deploy/README.md");
    }
    return problems.orOk(NAME, "from the JobManager's own machine alone");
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
