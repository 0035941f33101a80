// SPDX-License-Identifier: Apache-2.0

/** Deprecated data types for trainers written for release 7e029bc. See {@code docs/api.md}. */
package anabranch.client.data;
