// SPDX-License-Identifier: Apache-2.0
package anabranch.job.testkit;

import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlink;
import anabranch.local.LocalFlinkSettings;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;

/** Runs the job on a cluster in this JVM until it is killed, or until its parent is. */
final class JobProcessMain {

  /** What precedes the time, in milliseconds since 1970, when the cluster stood. */
  static final String SUBMITTING = "submitting at ";

  private JobProcessMain() {}

  /**
   * @param args directory of checkpoints, address of the broker
   */
  public static void main(String[] args) throws Exception {
    LocalFlink flink =
        LocalFlink.start(LocalFlinkSettings.keptIn(Path.of(args[0])).withTaskManagers(2, 1));
    System.out.println(SUBMITTING + System.currentTimeMillis());
    LocalFederation.of(RecordedFederation.settings())
        .on(args[1])
        .on(flink)
        .prepare()
        .submit(JobStart.PLAIN.at(2));
    awaitEndOfParent();
    Runtime.getRuntime().halt(0);
  }

  private static void awaitEndOfParent() throws IOException {
    System.in.transferTo(OutputStream.nullOutputStream());
  }
}
