// SPDX-License-Identifier: Apache-2.0
/** The stored form of runs, and the events that change a run's status. */
package anabranch.server.runs.store;
