// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import java.util.Map;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.HighAvailabilityOptions;
import org.apache.flink.runtime.jobmanager.HighAvailabilityMode;

/**
 * Whether the job outlives its JobManager. Where nothing remembers it, the next JobManager knows no
 * job, and the federation stands still until somebody submits it again.
 */
final class HighAvailabilityCheck implements Check {

  private static final String NAME = "high availability";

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
    Problems problems = new Problems();
    if (!HighAvailabilityMode.isHighAvailabilityModeActivated(flink)) {
      problems.warning(
          "none: if the JobManager fails, the job must be resubmitted manually",
          "set high-availability.type and its storageDir, as deploy/flink/config.yaml does");
    }
    return problems.orOk(
        NAME,
        "%s, in %s"
            .formatted(
                flink.get(HighAvailabilityOptions.HA_MODE),
                flink.get(HighAvailabilityOptions.HA_STORAGE_PATH)));
  }
}
