// SPDX-License-Identifier: Apache-2.0
/** The clusters on which runs take place, and the names and settings of a run there. */
package anabranch.server.runs.host;
