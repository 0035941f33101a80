// SPDX-License-Identifier: Apache-2.0
/** The lifecycle of runs. It reaches the clock, the members and the jobs through interfaces. */
package anabranch.server.runs.queue;
