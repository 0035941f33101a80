// SPDX-License-Identifier: Apache-2.0
/**
 * The values of {@code training.method}. Start with {@link
 * anabranch.udf.round.method.TrainingMethod}.
 */
package anabranch.udf.round.method;
