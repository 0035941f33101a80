// SPDX-License-Identifier: Apache-2.0
/** Checks submissions, and turns them into runs. */
package anabranch.server.runs.admission;
