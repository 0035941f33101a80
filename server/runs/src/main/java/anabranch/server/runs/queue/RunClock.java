// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.Internal;
import java.time.Instant;

/** The queue's only source of time. */
@Internal
public interface RunClock {
  RunClock SYSTEM =
      new RunClock() {
        @Override
        public Instant now() {
          return Instant.now();
        }

        @Override
        public long nanos() {
          return System.nanoTime();
        }
      };

  /** For times that are stored. */
  Instant now();

  /** For durations, which a change of the system's time must not affect. */
  long nanos();
}
