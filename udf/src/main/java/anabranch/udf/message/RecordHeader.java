// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.message.GramMatrix;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.message.StageDecision;
import anabranch.protocol.message.TensorList;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.Digest;
import java.util.Map;

/**
 * What the control plane sees of a consumed record. <em>validate</em> sends exactly one for every
 * record, garbage included; all decisions and counts rest on headers.
 */
public sealed interface RecordHeader {

  RecordId id();

  /** What can come of a record that a client wrote. */
  sealed interface FromClient extends RecordHeader {}

  /**
   * What comes of a record that a client wrote and signed.
   *
   * @param header of the record
   * @param key the public key that the signature fits; whose it is only the roster tells
   * @param number grows with every record that is signed with this key
   */
  record Signed(FromClient header, Bytes key, long number) implements RecordHeader {
    @Override
    public RecordId id() {
      return header.id();
    }
  }

  /**
   * What an operator has said of a client.
   *
   * @param id where the record lies
   * @param clientId whom it is about
   * @param enrolment the client's, or null for a tombstone
   */
  record Enrolled(RecordId id, String clientId, Enrolment enrolment) implements RecordHeader {}

  /** A client's key counts no more: what it had under way does not either. */
  record Expelled(RecordId id, String clientId) implements RecordHeader {}

  /**
   * A part of an update that decodes completely.
   *
   * @param id where the record lies
   * @param size bytes of the record
   * @param clientId as it says
   * @param session as it says
   * @param planId as it says
   * @param round as it says
   * @param part number of this part
   * @param parts number of parts
   * @param samples as it says
   * @param metrics as it says
   * @param segments indices of the segments in it, rising
   * @param parameters what its parameters came as, or null when it brings buffers alone
   * @param transform what they are coefficients of; plain when it brings buffers alone
   * @param payloadBytes index and value bytes
   * @param denseBytes what its segments would take as dense float32
   * @param sketch of its values, see {@link anabranch.udf.similarity.UpdateSketch}; empty when
   *     nobody asked for it
   * @param squaredNorm Σx² over what it says of parameters; 0 when nobody asked for it
   * @param squaredBufferNorm the same over its buffers
   * @param prefix the record's first bytes, for the rejected topic
   * @param ticket of a masked update; else null
   * @param tensors what its client has trained, if this part says so; else null
   * @param zeros its segments of frozen blocks whose deltas are all 0; null if there are none
   * @param maskedMetrics if this part has them; else null
   */
  record Update(
      RecordId id,
      int size,
      String clientId,
      long session,
      long planId,
      long round,
      int part,
      int parts,
      long samples,
      Map<String, Double> metrics,
      int[] segments,
      Reference parameters,
      TransformCode transform,
      long payloadBytes,
      long denseBytes,
      float[] sketch,
      double squaredNorm,
      double squaredBufferNorm,
      Bytes prefix,
      Ticket ticket,
      TensorList tensors,
      int[] zeros,
      MaskedMetrics maskedMetrics)
      implements FromClient {

    /** A part without a tensor list. */
    public Update(
        RecordId id,
        int size,
        String clientId,
        long session,
        long planId,
        long round,
        int part,
        int parts,
        long samples,
        Map<String, Double> metrics,
        int[] segments,
        Reference parameters,
        TransformCode transform,
        long payloadBytes,
        long denseBytes,
        float[] sketch,
        double squaredNorm,
        double squaredBufferNorm,
        Bytes prefix,
        Ticket ticket) {
      this(
          id,
          size,
          clientId,
          session,
          planId,
          round,
          part,
          parts,
          samples,
          metrics,
          segments,
          parameters,
          transform,
          payloadBytes,
          denseBytes,
          sketch,
          squaredNorm,
          squaredBufferNorm,
          prefix,
          ticket,
          null,
          null,
          null);
    }
  }

  /**
   * A record that cannot be used.
   *
   * @param id where the record lies
   * @param size bytes of the record
   * @param reason name of the rule that it broke
   * @param detail what was found
   * @param clientId as it says, or null when it could not be read
   * @param session as it says, or 0
   * @param planId as it says, or 0
   * @param prefix the record's first bytes
   * @param signer the key that the roster refused, or null
   */
  record Unusable(
      RecordId id,
      int size,
      String reason,
      String detail,
      String clientId,
      long session,
      long planId,
      Bytes prefix,
      Bytes signer)
      implements FromClient {

    /** The reason given for a client's report that it skips a round. */
    public static final String SKIPPED = "SKIPPED";

    /** A skip report ends like a rejected update: it is counted, and the client is not awaited. */
    public static Unusable skipped(ConsumedRecord record, ClientSkip skip) {
      return new Unusable(
          record.id(),
          record.size(),
          SKIPPED,
          skip.reason(),
          skip.clientId(),
          skip.session(),
          skip.planId(),
          Bytes.EMPTY,
          null);
    }

    /** Of a record on a topic that clients do not write to. */
    public static Unusable of(ConsumedRecord record, Reason reason, String detail) {
      return new Unusable(
          record.id(), record.size(), reason.name(), detail, null, 0, 0, Bytes.EMPTY, null);
    }
  }

  /**
   * A part of what an opener answers, signed by it.
   *
   * @param opener its number, from 1
   */
  record Answer(int opener, Update update) implements RecordHeader {
    @Override
    public RecordId id() {
      return update.id();
    }
  }

  /** A client that checks in or says that it leaves. */
  record CheckIn(RecordId id, ClientCheckIn checkIn) implements FromClient {}

  /** A tombstone on the clients topic. */
  record Gone(RecordId id, String clientId) implements FromClient {}

  /**
   * A segment read from the model topic at the start.
   *
   * @param id where the record lies
   * @param segment index in the manifest
   * @param version of its block
   * @param digest of its values
   */
  record Loaded(RecordId id, int segment, long version, Digest digest) implements RecordHeader {}

  /**
   * A change of a segment read from the deltas topic at the start.
   *
   * @param id where the record lies
   * @param segment index in the manifest
   * @param version of its block that it leads to
   * @param fromVersion of its block that it leads from
   */
  record LoadedDelta(RecordId id, int segment, long version, long fromVersion)
      implements RecordHeader {}

  /** What the job has decided about a stage, read from the control topic. */
  record Decided(RecordId id, StageDecision decision) implements RecordHeader {}

  /** What a segment tells of the updates that are compared, read from the control topic. */
  record Compared(RecordId id, GramMatrix part) implements RecordHeader {}

  /** That a transaction of the job was committed, read from the control topic. */
  record Committed(RecordId id, CommitProof proof) implements RecordHeader {}

  /** That an admitted record is gone, read from the control topic. */
  record Missing(RecordId id, MissingRecord record) implements RecordHeader {}

  /** An operator's word, read from the control topic. */
  record Commanded(RecordId id, RunCommand command) implements RecordHeader {}
}
