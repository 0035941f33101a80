// SPDX-License-Identifier: Apache-2.0

/** Internal. Registers the built-in methods through the same interface as a plug-in. */
package anabranch.udf.builtin;
