// SPDX-License-Identifier: Apache-2.0
/** The dashboard under its released name. The implementation is {@code server.dashboard}. */
package anabranch.quickstart.page;
