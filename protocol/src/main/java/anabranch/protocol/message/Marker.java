// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;

/**
 * The parts of the job's texts that are wire format, because released programs recognize them. They
 * never change, and the rest of a text may. A new meaning gets a field instead of a marker.
 */
@Internal
public enum Marker {
  ALL_ROUNDS_DONE("the configured number of rounds is done"),
  BUDGET("privacy budget"),
  CLIENTS_PRESENT("clients are here"),
  NO_ROUND("no round can open with these"),
  FAILED_ROUNDS("failed in a row"),
  OPERATOR_PAUSE("by an operator, until './anabranch resume'"),
  OPERATOR_FINISH("an operator has finished it"),
  PAUSING("paused after this round"),
  FINISHING("this round is the last"),
  ROLLBACKS("rollbacks so far:"),
  MISSING_METRIC("stop.metric:"),
  LOST_SEGMENTS("segments stay as they were"),
  SKIPPED("skipped the round"),
  REJECTED("update rejected"),
  SIGNER("signed by key"),
  SUBJECT("in its"),
  COLUMN_ORDER("column order");

  private final String text;

  Marker(String text) {
    this.text = text;
  }

  public boolean isIn(String message) {
    return message.contains(text);
  }

  @Override
  public String toString() {
    return text;
  }
}
