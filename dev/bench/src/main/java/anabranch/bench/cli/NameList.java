// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.cli;

/** How options split a list of names such as {@code dense, top-k(0.1, f16)}. */
public final class NameList {

  /** A comma inside parentheses belongs to a name. */
  public static final String COMMA = " *,(?![^(]*\\)) *";

  private NameList() {}
}
