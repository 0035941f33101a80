// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.udf.message.ConsumedRecord;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A federation with one announcement on its topic.
 *
 * @param taken whether somebody else has it
 * @param roster records on the roster topic, from offset 0 on
 */
record Heads(byte[] newest, boolean rewind, boolean taken, List<ConsumedRecord> roster)
    implements FederationLease {

  Heads(Announcement newest, boolean rewind) {
    this(Records.encode(newest), rewind, false, List.of());
  }

  Heads takenByAnother() {
    return new Heads(newest, rewind, true, roster);
  }

  /** The same with records on the roster topic. */
  Heads withRoster(List<ConsumedRecord> records) {
    return new Heads(newest, rewind, taken, records);
  }

  /** Up to where a rewind may undo announcements. */
  long undone() {
    return rewind ? heads().get(0).sequence() : -1;
  }

  @Override
  public List<Announcement> heads() {
    return List.of(Records.decodeAnnouncement(newest));
  }

  @Override
  public Held take(String job) throws FederationTakenException {
    if (taken) {
      throw new FederationTakenException("somebody else has it");
    }
    return new Held() {
      @Override
      public List<Announcement> heads() {
        return Heads.this.heads();
      }

      @Override
      public void readRoster(long from, Consumer<ConsumedRecord> reader) {
        roster.subList((int) from, roster.size()).forEach(reader);
      }

      @Override
      public void require() {}

      @Override
      public Optional<String> successor() {
        return Optional.empty();
      }

      @Override
      public void close() {}
    };
  }
}
