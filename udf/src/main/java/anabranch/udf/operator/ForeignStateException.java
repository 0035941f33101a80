// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

/** A checkpoint or savepoint belongs to another federation with the same name. */
public final class ForeignStateException extends IllegalStateException {

  private static final long serialVersionUID = 1L;

  public ForeignStateException(String message) {
    super(message);
  }
}
