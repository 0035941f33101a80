// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import anabranch.protocol.Internal;
import java.nio.file.Path;

/**
 * The files with which a client reaches a protected REST endpoint. Each may be null.
 *
 * @param ca the certificates to trust instead of the JDK's
 * @param certificate the client's, for mutual TLS
 * @param key of that certificate, unless it is in the same file
 * @param token a bearer token for a proxy
 * @param password {@code USER:PASSWORD} for a proxy's Basic authentication
 */
@Internal
public record FlinkAccess(Path ca, Path certificate, Path key, Path token, Path password) {
  public static final FlinkAccess NONE = new FlinkAccess(null, null, null, null, null);

  public FlinkAccess {
    if (token != null && password != null) {
      throw new IllegalArgumentException(
          "pass either --flink-token-file or --flink-password-file, not both");
    }
    if (key != null && certificate == null) {
      throw new IllegalArgumentException("--flink-key needs --flink-cert");
    }
  }
}
