// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.fleet;

/**
 * What one fleet costs. Times are those of the processor in the coordinator's thread, medians where
 * there are several.
 *
 * @param clients that have checked in
 * @param cohort clients that a round draws
 * @param checkInsPerSecond at the start, until all are there, with a snapshot every half second
 * @param updateMicros for each update that does not end its round
 * @param roundMillis to close a round and open the next
 * @param snapshotMillis before a round closes, when a thousandth of the clients has checked in anew
 * @param clientsBytes that all clients take in a snapshot
 * @param changedBytes of them that such a snapshot writes anew
 * @param stateBytes of a snapshot without the clients
 * @param restoreMillis to go on from a snapshot
 * @param planBytes of the announcement that every client reads in each round
 */
public record FleetFigure(
    int clients,
    int cohort,
    double checkInsPerSecond,
    double updateMicros,
    double roundMillis,
    double snapshotMillis,
    long clientsBytes,
    long changedBytes,
    long stateBytes,
    double restoreMillis,
    int planBytes) {}
