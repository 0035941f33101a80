// SPDX-License-Identifier: Apache-2.0

/** Readers for the topics and client state of release 7e029bc. Internal. */
package anabranch.client.legacy;
