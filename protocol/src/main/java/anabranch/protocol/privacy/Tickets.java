// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.Digest;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.signature.RecordSignature;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;

/**
 * What is signed in a masked round, by keys that also sign records: under names that no topic has.
 */
public final class Tickets {

  private static final String TICKET = "/ticket/";
  private static final String ANSWER = "/answer";

  private Tickets() {}

  /**
   * @param context of the round, see {@link Masks#context}
   * @param signer null where the client has no key
   */
  public static Ticket of(String clientId, Bytes maskKey, byte[] context, ClientKey signer) {
    return new Ticket(
        clientId,
        maskKey,
        signer == null
            ? Bytes.EMPTY
            : Bytes.of(signer.sign(TICKET + clientId, context, 0, maskKey.toArray())));
  }

  /** The public key, in hexadecimal, that has signed a ticket for this round; empty if none has. */
  public static Optional<String> signer(Ticket ticket, byte[] context) {
    return signer(ticket.signature(), TICKET + ticket.clientId(), context, ticket.maskKey());
  }

  /** The same of an opener's answer. */
  public static Optional<String> signer(Envelope answer) {
    return signer(answer.signature(), ANSWER, new byte[0], answer.sealed());
  }

  private static Optional<String> signer(Bytes bytes, String name, byte[] context, Bytes content) {
    if (bytes.length() != RecordSignature.BYTES) {
      return Optional.empty();
    }
    RecordSignature signature = RecordSignature.read(bytes.toArray());
    return signature.fits(name, context, content.toArray())
        ? Optional.of(signature.key().toHex())
        : Optional.empty();
  }

  static Envelope answer(Bytes sealed, ClientKey opener) {
    return new Envelope(
        sealed, Bytes.EMPTY, Bytes.of(opener.sign(ANSWER, new byte[0], 0, sealed.toArray())));
  }

  /** Of who is in a sum. */
  public static Digest digest(List<Ticket> tickets) {
    return Digest.ofBlock(
        tickets.stream()
            .map(Ticket::maskKey)
            .map(key -> Digest.ofContent(key.array(), key.offset(), key.length()))
            .toList());
  }

  /** What openers quote as their session: an answer counts for the sum that it was given for. */
  public static long session(List<Ticket> tickets) {
    return ByteBuffer.wrap(digest(tickets).toBytes()).getLong() | 1;
  }
}
