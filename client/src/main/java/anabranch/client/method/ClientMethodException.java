// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

/** A client method that is not built in has failed, so the client skips the round. */
public final class ClientMethodException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final String summary;

  ClientMethodException(ClientMethod method, String callback, Throwable cause) {
    this(
        "client method %s failed in %s with %s"
            .formatted(method.getClass().getName(), callback, cause.getClass().getSimpleName()),
        cause);
  }

  private ClientMethodException(String summary, Throwable cause) {
    super(cause.getMessage() == null ? summary : summary + ": " + cause.getMessage(), cause);
    this.summary = summary;
  }

  /** The message without that of the cause, which may quote the site's data. */
  public String summary() {
    return summary;
  }
}
