// SPDX-License-Identifier: Apache-2.0

/** Migration of federations and savepoints of release 7e029bc. Internal. */
package anabranch.cli.migrate;
