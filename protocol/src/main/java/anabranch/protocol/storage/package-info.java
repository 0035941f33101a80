// SPDX-License-Identifier: Apache-2.0
/** Internal support for files that must survive a power loss. */
package anabranch.protocol.storage;
