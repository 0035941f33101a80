// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import java.util.Map;
import java.util.Set;

/**
 * What runs must have in common to share a job.
 *
 * @param keys the public signing keys in hexadecimal, by site
 * @param principals of the sites' Kafka logins; null if the brokers have no ACLs
 * @param isSealed whether the sites encrypt their records to the job's key
 */
@Internal
public record SiteSet(Map<String, String> keys, Set<String> principals, boolean isSealed) {}
