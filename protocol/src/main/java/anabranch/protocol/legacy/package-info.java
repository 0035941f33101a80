// SPDX-License-Identifier: Apache-2.0

/** Readers for the records of release 7e029bc. Internal. */
package anabranch.protocol.legacy;
