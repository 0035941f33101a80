// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import java.io.IOException;

/** Stored state has a format that only a newer release can read. */
public final class NewerStateException extends IOException {

  private static final long serialVersionUID = 1L;

  /**
   * @param detail which part of the state has which format; the operator adds the remedy
   */
  public NewerStateException(String detail) {
    super(detail);
  }
}
