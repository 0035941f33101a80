// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

/**
 * Tells the job that a selected client will not answer a plan, so that the round need not wait.
 *
 * @param clientId as checked in
 * @param session as checked in
 * @param planId of the plan that is skipped
 * @param reason for people; other sites can read it, so it must not contain data
 */
public record ClientSkip(String clientId, long session, long planId, String reason) {
  public ClientSkip {
    reason = SiteNotice.printable(reason);
  }
}
