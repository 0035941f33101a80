// SPDX-License-Identifier: Apache-2.0

/**
 * A federation of sites whose lines drop for minutes, and whose processes are killed. Start with
 * {@link anabranch.bench.outage.OutageExperiment}.
 */
package anabranch.bench.outage;
