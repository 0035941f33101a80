// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.SiteState;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * The newest report of a site or unmasking server. Its content is untrusted.
 *
 * @param key a site's own public key, signed with its enrolled key; or a server's identity
 * @param maxRuns how many runs the site takes at a time
 * @param runs by the run's uid
 * @param deals an unmasking server's contributions, by key group
 * @param protocol the {@link ProtocolVersion} of the member
 * @param features what releases up to 0.5 state instead of their protocol
 * @param release of a site's package; null for release 0.3 and for unmasking servers
 * @param heartbeatSeconds after which a site repeats its report even without runs; 0 if it does not
 * @param downloadedBytes what a site has downloaded for each run, by uid
 * @param provenance what a site has used in each run, by uid
 * @param outdated the studies whose tables have changed since, each as its id and the start of its
 *     uid
 * @param process null for unmasking servers, and for sites up to release 0.5
 * @param catalog null while a site has no current one
 */
@Internal
public record Outbox(
    String key,
    int maxRuns,
    Map<String, SiteState> runs,
    Map<String, String> deals,
    int protocol,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> features,
    @JsonInclude(JsonInclude.Include.NON_NULL) String release,
    @JsonInclude(JsonInclude.Include.NON_DEFAULT) int heartbeatSeconds,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) Map<String, Long> downloadedBytes,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) Map<String, Provenance> provenance,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> outdated,
    @JsonInclude(JsonInclude.Include.NON_NULL) SiteProcesses.Sender process,
    @JsonInclude(JsonInclude.Include.NON_NULL) Catalog catalog) {
  public static final Outbox EMPTY = new Outbox(null, 0, null, null, 0);

  /** A member repeats its report at this interval while it has runs. */
  static final Duration HEARTBEAT = Duration.ofSeconds(20);

  /** Its sites and unmasking servers all report this, and those of earlier releases do not. */
  private static final String FEATURE_OF_0_5 = "low-rank-layout-2";

  private static final int MAX_RELEASE_LENGTH = 64;
  private static final int MAX_OUTDATED = 100;

  public Outbox {
    key = Objects.requireNonNullElse(key, "");
    runs = runs == null ? Map.of() : Map.copyOf(runs);
    deals = deals == null ? Map.of() : Map.copyOf(deals);
    features = features == null ? List.of() : List.copyOf(features);
    protocol =
        protocol == 0 && features.contains(FEATURE_OF_0_5) ? ProtocolVersion.RELEASE_0_5 : protocol;
    downloadedBytes = downloadedBytes == null ? Map.of() : Map.copyOf(downloadedBytes);
    provenance = provenance == null ? Map.of() : Map.copyOf(provenance);
    outdated =
        Objects.requireNonNullElse(outdated, List.<String>of()).stream()
            .filter(run -> run != null && run.matches("\\d{1,9}-[0-9a-f]{8}"))
            .limit(MAX_OUTDATED)
            .toList();
    release =
        release == null
            ? null
            : SiteState.printable(
                release.substring(0, Math.min(release.length(), MAX_RELEASE_LENGTH)));
  }

  /** A report without the fields that only sites have. */
  Outbox(
      String key,
      int maxRuns,
      Map<String, SiteState> runs,
      Map<String, String> deals,
      int protocol) {
    this(key, maxRuns, runs, deals, protocol, null, null, 0, null, null, null, null, null);
  }

  /** Takes the catalog from the member's previous report if this one only confirms it. */
  Outbox after(Outbox previous) {
    return catalog == null
        ? this
        : new Outbox(
            key,
            maxRuns,
            runs,
            deals,
            protocol,
            features,
            release,
            heartbeatSeconds,
            downloadedBytes,
            provenance,
            outdated,
            process,
            catalog.after(previous.catalog));
  }

  /**
   * A member that has never reported is assumed to be current. The job and the site check again.
   */
  public boolean isOlderThan(int needed) {
    return this != EMPTY && protocol < needed;
  }
}
