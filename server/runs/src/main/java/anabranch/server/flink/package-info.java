// SPDX-License-Identifier: Apache-2.0
/** The client of Flink's REST API that the run manager and {@code doctor} share. */
package anabranch.server.flink;
