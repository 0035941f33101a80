// SPDX-License-Identifier: Apache-2.0
/**
 * Earlier model versions: keeping them beyond the ring, and finding them for an export or a
 * rollback. Internal.
 */
package anabranch.local.versions;
