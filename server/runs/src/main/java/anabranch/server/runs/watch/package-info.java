// SPDX-License-Identifier: Apache-2.0
/** Follows a run's job through its topics, and copies its results to the store. */
package anabranch.server.runs.watch;
