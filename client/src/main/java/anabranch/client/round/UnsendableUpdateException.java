// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

/** A trained model that cannot be sent. The message holds no values, so it may leave the site. */
final class UnsendableUpdateException extends IllegalArgumentException {
  private static final long serialVersionUID = 1L;

  UnsendableUpdateException(String message) {
    super(message);
  }
}
