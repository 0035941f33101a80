// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import anabranch.protocol.legacy.LegacyRecords;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.StageDecision;
import anabranch.udf.stage.StageProgress;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.List;

/**
 * The parts of the coordinator state of release 7e029bc (format 3) that outlive a round.
 *
 * @param snapshot the version numbers, the open plan and the newest receipts
 * @param loading whether the job had not loaded the model yet. Then {@code stages} is null
 */
record LegacyCoordinator(Announcement snapshot, boolean loading, StageProgress stages) {
  private static final int FORMAT = 3;
  private static final int RECORD_ID_BYTES = 13;
  private static final int DEPENDENCE_BYTES = 4 + 2 * (8 + 4 + 8);

  static LegacyCoordinator read(byte[] bytes) throws IOException {
    DataInputStream in = new DataInputStream(new ByteArrayInputStream(bytes));
    int format = in.readInt();
    if (format != FORMAT) {
      throw new IOException(
          "its coordinator state has format %d, and the preview release (7e029bc) wrote format %d"
              .formatted(format, FORMAT));
    }
    // Snapshot time, phase, failures in a row, two timers, round and last plan id.
    in.skipNBytes(8 + 1 + 4 + 4 * 8);
    Announcement snapshot = LegacyRecords.decodeAnnouncement(in.readNBytes(in.readInt()));
    // The registered clients are also on their topic.
    for (int clients = in.readInt(); clients > 0; clients--) {
      skipArray(in, 1);
    }
    skipArray(in, 8); // order numbers
    skipArray(in, 8 + 8 + 1); // closed plans
    in.skipNBytes(2 * 8); // ledger
    skipArray(in, 8);
    in.skipNBytes(4 * 8 + 8 * 8); // traffic and reported ledger
    skipNamedNumbers(in); // admitted clients
    if (in.readBoolean()) {
      return new LegacyCoordinator(snapshot, true, null);
    }
    if (snapshot.plan() != null) {
      skipOpenRound(in);
    }
    if (in.readBoolean()) {
      skipArray(in, 1); // abandoned plan
    }
    return new LegacyCoordinator(snapshot, false, readStages(in));
  }

  /**
   * Brings the stage progress up to date. The job may have stopped before it read its last freeze
   * decisions from the control topic; the round reports repeat them.
   */
  StageProgress stagesAfter(List<RoundReport> reports) {
    for (RoundReport report : reports) {
      if (report.movement() != null && report.incarnation() == snapshot.incarnation()) {
        stages.take(
            new StageDecision(
                report.federation(),
                report.incarnation(),
                report.round(),
                report.modelVersion(),
                report.stage(),
                report.movement()),
            snapshot.modelVersion());
      }
    }
    return stages;
  }

  private static void skipOpenRound(DataInputStream in) throws IOException {
    in.skipNBytes(8 + 4 + 8);
    in.readUTF();
    in.skipNBytes(1 + 8 + 8);
    for (int refused = in.readInt(); refused > 0; refused--) {
      in.readUTF();
    }
    for (int submissions = in.readInt(); submissions > 0; submissions--) {
      in.readUTF();
      in.skipNBytes(4 + 4 * 8);
      skipNamedNumbers(in); // metrics
      for (int parts = in.readInt(); parts > 0; parts--) {
        in.skipNBytes(4 + RECORD_ID_BYTES);
        skipArray(in, 4); // segments
        skipArray(in, 4); // sketch
      }
    }
  }

  /** Format 4 has the same fields, but stores the schedule's order after the position. */
  private static StageProgress readStages(DataInputStream in) throws IOException {
    if (!in.readBoolean()) {
      throw new IOException("it has a model but no stage");
    }
    byte[] position = in.readNBytes(2 * 8);
    ByteArrayOutputStream rest = new ByteArrayOutputStream();
    DataOutputStream restOut = new DataOutputStream(rest);
    copyArray(in, DEPENDENCE_BYTES, restOut);
    restOut.writeLong(in.readLong());
    copyArray(in, 8 + 4, restOut);

    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    out.writeBoolean(true);
    out.write(position);
    out.writeUTF(in.readUTF());
    rest.writeTo(out);
    if (in.available() > 0) {
      throw new IOException("bytes follow the end of its coordinator state");
    }
    return StageProgress.read(new DataInputStream(new ByteArrayInputStream(bytes.toByteArray())));
  }

  private static void copyArray(DataInputStream in, int itemBytes, DataOutputStream out)
      throws IOException {
    int count = in.readInt();
    out.writeInt(count);
    out.write(in.readNBytes(count * itemBytes));
  }

  private static void skipArray(DataInputStream in, int itemBytes) throws IOException {
    in.skipNBytes((long) in.readInt() * itemBytes);
  }

  private static void skipNamedNumbers(DataInputStream in) throws IOException {
    for (int count = in.readInt(); count > 0; count--) {
      in.readUTF();
      in.skipNBytes(8);
    }
  }
}
