// SPDX-License-Identifier: Apache-2.0
/** The record of who has asked for what, and who has read each result. */
package anabranch.server.runs.audit;
