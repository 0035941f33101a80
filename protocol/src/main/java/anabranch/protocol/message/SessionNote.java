// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import anabranch.protocol.model.Digest;
import java.nio.ByteBuffer;
import java.util.Optional;

/**
 * Tells apart the processes that have used one client id, which receipts alone do not. Internal.
 *
 * <p>It travels among the {@link SiteNotice}s under an id that no client can have, so that older
 * clients ignore it. Sessions appear as {@linkplain #tag tags}, because without signatures anyone
 * who knows a session can write in its name.
 *
 * @param replaced the tag of the session that the latest new one has replaced, or {@link #NONE}
 * @param sender the tag of the session that the announcement's receipt is for, or {@link #NONE}
 */
@Internal
public record SessionNote(String clientId, String replaced, String sender) {
  public static final String NONE = "-";

  private static final String PREFIX = "session:";

  /** The first 8 bytes of the SHA-256 of the big-endian session, in hexadecimal. */
  public static String tag(long session) {
    byte[] bytes = ByteBuffer.allocate(Long.BYTES).putLong(session).array();
    return Digest.ofContent(bytes, 0, bytes.length).toHex().substring(0, 16);
  }

  /** Returns the note that a notice carries, if it carries one. */
  public static Optional<SessionNote> of(SiteNotice notice) {
    String[] tags = notice.message().split(" ");
    return notice.kind() == SiteNotice.Kind.SESSION
            && notice.clientId() != null
            && notice.clientId().startsWith(PREFIX)
            && tags.length >= 2
        ? Optional.of(
            new SessionNote(notice.clientId().substring(PREFIX.length()), tags[0], tags[1]))
        : Optional.empty();
  }

  public SiteNotice toNotice() {
    return new SiteNotice(0, PREFIX + clientId, SiteNotice.Kind.SESSION, replaced + " " + sender);
  }

  /** Whether the receipt is for an update that another session has sent. */
  public boolean isReceiptOfAnother(long session) {
    return !sender.equals(NONE) && !sender.equals(tag(session));
  }
}
