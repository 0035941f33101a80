// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.state.EncodedParts;
import anabranch.protocol.message.ClientSkip;

/** Where a client gives its updates to. */
public interface UpdateSender {

  /**
   * Sends the parts that are not acknowledged, and marks each that is. Returns when the federation
   * has taken all, or after a moment, so that the client can see what was announced meanwhile:
   * calling again with the same parts goes on.
   *
   * @return whether all parts are acknowledged
   * @throws org.apache.kafka.common.KafkaException if one was not taken; calling again sends it
   *     anew
   */
  boolean send(EncodedParts parts) throws InterruptedException;

  /** Tells the job that a plan is skipped. After a failure it is called again. */
  default void skip(ClientSkip skip) throws InterruptedException {}
}
