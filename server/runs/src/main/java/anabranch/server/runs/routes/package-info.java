// SPDX-License-Identifier: Apache-2.0
/** The operator's HTTP routes for runs. */
package anabranch.server.runs.routes;
