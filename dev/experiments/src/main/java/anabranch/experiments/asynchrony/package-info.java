// SPDX-License-Identifier: Apache-2.0

/** What it is worth to wait for nobody when some clients take much longer than others. */
package anabranch.experiments.asynchrony;
