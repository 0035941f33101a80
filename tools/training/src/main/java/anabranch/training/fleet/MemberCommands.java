// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

/**
 * What a member's process is told when it starts: on its standard input, not among its arguments,
 * because the connection's properties may hold passwords.
 *
 * @param number of the member, from 0
 * @param device that it is
 */
record MemberCommands(FleetSettings settings, FleetData data, int number, Device device) {

  String clientId() {
    return FleetSettings.clientId(number);
  }
}
