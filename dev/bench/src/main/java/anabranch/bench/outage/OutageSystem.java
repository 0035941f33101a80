// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

/** What runs a federation. */
public enum OutageSystem {
  /** This project, with a broker, a JobManager and a TaskManager. */
  ANABRANCH,
  /** NVIDIA FLARE with its default settings. */
  FLARE
}
