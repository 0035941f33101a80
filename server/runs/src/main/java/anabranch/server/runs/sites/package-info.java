// SPDX-License-Identifier: Apache-2.0
/** The server's side of its sites and unmasking servers: rights, offers and reports. */
package anabranch.server.runs.sites;
