// SPDX-License-Identifier: Apache-2.0

/**
 * What compressed updates cost in accuracy and save in bytes. Start with {@link
 * anabranch.experiments.compression.Compression}.
 */
package anabranch.experiments.compression;
