// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import org.apache.kafka.clients.producer.RecordMetadata;

/**
 * Something that a client may not do.
 *
 * @param what for people
 * @param reason why it is to be refused: the broker's error, or what the job writes on the rejected
 *     topic
 * @param deed tries it
 */
record Attempt(String what, String reason, Deed deed) {

  /** Tries something. */
  interface Deed {
    /**
     * @return the record that a broker took and the job has to refuse, or null
     * @throws Exception if a broker refuses
     */
    RecordMetadata dare() throws Exception;
  }

  /** An attempt that the broker answers with an error. */
  static Attempt at(String what, Class<? extends Exception> error, Deed deed) {
    return new Attempt(what, error.getSimpleName(), deed);
  }
}
