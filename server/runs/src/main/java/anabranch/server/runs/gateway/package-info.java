// SPDX-License-Identifier: Apache-2.0
/** The requests of researchers and viewers, which arrive through Kafka. */
package anabranch.server.runs.gateway;
