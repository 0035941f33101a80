// SPDX-License-Identifier: Apache-2.0

/**
 * What a federation takes of Kafka and Flink, before it is started. Start with {@link
 * anabranch.cli.size.FederationSize}; {@code docs/size.md} explains the figures.
 */
package anabranch.cli.size;
