// SPDX-License-Identifier: Apache-2.0
/** Compares the values of {@code training.method}. */
package anabranch.experiments.method;
