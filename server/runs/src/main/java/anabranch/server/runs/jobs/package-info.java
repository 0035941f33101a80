// SPDX-License-Identifier: Apache-2.0
/** Starts and cancels the jobs of runs, on the embedded Flink or on a cluster. */
package anabranch.server.runs.jobs;
