// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.registry;

import anabranch.protocol.Internal;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.udf.round.ledger.SiteNotices;
import java.util.function.LongSupplier;

/**
 * Passes changes of session on to the notices.
 *
 * @param round gives the newest round's number
 */
@Internal
public record SessionWatch(SiteNotices notices, LongSupplier round)
    implements ClientRegistry.SessionListener {
  @Override
  public void onOtherSession(ClientCheckIn checkIn, long registered) {
    String clientId = checkIn.clientId();
    if (checkIn.status() != ClientCheckIn.Status.LEAVING) {
      notices.sessions().began(clientId, checkIn.session(), registered, round.getAsLong());
    } else if (registered != 0) {
      notices.heardFromOtherSession(clientId, checkIn.session(), Long.MAX_VALUE, round.getAsLong());
    }
  }
}
