// SPDX-License-Identifier: Apache-2.0

/** The records of the job that the questions of one set of sites share. See docs/protocol.md. */
package anabranch.protocol.sums;
