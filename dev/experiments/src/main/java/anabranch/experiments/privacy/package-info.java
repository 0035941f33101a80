// SPDX-License-Identifier: Apache-2.0

/** What protections and noise cost in accuracy and bytes. */
package anabranch.experiments.privacy;
