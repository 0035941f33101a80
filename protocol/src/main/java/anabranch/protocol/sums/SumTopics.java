// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.sums;

import anabranch.protocol.Internal;
import java.io.Serializable;
import java.util.List;

/**
 * The two topics of a shared job.
 *
 * @param name of the job, which is never used again
 */
@Internal
public record SumTopics(String name) implements Serializable {

  /** From the sites to the job. */
  public String answers() {
    return name + ".answers";
  }

  /** From the job to the sites and the run manager. */
  public String totals() {
    return name + ".totals";
  }

  public List<String> all() {
    return List.of(answers(), totals());
  }
}
