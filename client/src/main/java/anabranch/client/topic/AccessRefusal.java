// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import java.security.cert.CertificateException;
import java.util.Optional;
import java.util.regex.Pattern;
import javax.security.auth.login.LoginException;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.SslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;

/** Tells a site why it cannot connect, and what to do. The Python client uses the same words. */
public final class AccessRefusal {

  private static final String ASK = "Ask the operator for a new invitation";

  /** Kafka's words for a status such as 401, and the JDK's for a certificate that it rejects. */
  private static final Pattern TOKEN_REFUSED =
      Pattern.compile("will not attempt further retries|ValidatorException|CertificateException");

  private AccessRefusal() {}

  /**
   * Returns an exception of Kafka's type with a better message, or empty if the failure is not
   * about access.
   */
  public static Optional<KafkaException> of(Throwable failure, KafkaConnection connection) {
    String server = connection.bootstrapServers();
    String tokenEndpoint =
        connection.properties().get(SaslConfigs.SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL);
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof SslAuthenticationException tls) {
        return Optional.of(new SslAuthenticationException(handshake(server, tls), failure));
      }
      if (cause instanceof SaslAuthenticationException) {
        String what =
            tokenEndpoint == null
                ? "user name or password: the invitation was edited or replaced, is for another"
                    + " server, or is newer than the backup that the server was restored from"
                : "OAuth token: its issuer, audience or scope may be wrong, or it has expired";
        return Optional.of(
            new SaslAuthenticationException(
                "the server at %s rejected the %s. %s (%s)"
                    .formatted(server, what, ASK, detail(cause)),
                failure));
      }
      if (cause instanceof AuthenticationException other) {
        return Optional.of(other);
      }
      if (cause instanceof LoginException && tokenEndpoint != null && !isOutage(cause)) {
        return Optional.of(
            new SaslAuthenticationException(
                ("cannot get an OAuth token from %s: check this URL and the client id, secret and"
                        + " scope in the invitation (%s)")
                    .formatted(tokenEndpoint, detail(cause)),
                failure));
      }
      if (cause instanceof AuthorizationException) {
        String message =
            ("the server at %s denies access: the invitation has been revoked or replaced, or does"
                    + " not permit this. %s (%s)")
                .formatted(server, ASK, detail(cause));
        return Optional.of(
            cause instanceof TopicAuthorizationException denied
                ? new TopicAuthorizationException(message, denied.unauthorizedTopics())
                : new AuthorizationException(message, failure));
      }
    }
    return Optional.empty();
  }

  /**
   * Returns an exception that explains a failed OAuth login, if closing all of the connection's
   * clients and opening new ones may cure it.
   *
   * @param wasAdmitted whether the brokers had accepted these clients. Kafka keeps their token
   *     while the token endpoint is down, so it may only have expired
   */
  public static Optional<KafkaException> tokenOutage(
      Throwable failure, KafkaConnection connection, boolean wasAdmitted) {
    String tokenEndpoint =
        connection.properties().get(SaslConfigs.SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL);
    for (Throwable cause = failure;
        cause != null && tokenEndpoint != null;
        cause = cause.getCause()) {
      if (cause instanceof LoginException && isOutage(cause)
          || cause instanceof SaslAuthenticationException && wasAdmitted) {
        return Optional.of(
            new KafkaException(
                "no valid OAuth token from %s (%s)".formatted(tokenEndpoint, detail(cause)),
                failure));
      }
    }
    return Optional.empty();
  }

  /**
   * Whether a request to the token endpoint failed without being refused. JAAS passes on the cause
   * only as the text of its stack trace.
   */
  private static boolean isOutage(Throwable login) {
    String trace = String.valueOf(login.getMessage());
    return trace.contains("HttpJwtRetriever") && !TOKEN_REFUSED.matcher(trace).find();
  }

  private static String handshake(String server, SslAuthenticationException failure) {
    Throwable root = failure;
    boolean untrusted = false;
    while (root.getCause() != null) {
      root = root.getCause();
      untrusted |= root instanceof CertificateException;
    }
    return untrusted
        ? ("cannot trust the server at %s: its certificate is not signed by the CA in the"
                + " invitation, or is not valid for this address or date. Check the address, this"
                + " machine's clock and whether a proxy inspects TLS; otherwise ask the operator for"
                + " a new invitation (%s)")
            .formatted(server, detail(root))
        : ("the TLS handshake with the server at %s failed: check the port, and that the"
                + " invitation's client certificate, if it has one, is still valid (%s)")
            .formatted(server, detail(root));
  }

  /** A {@link LoginException} has a whole stack trace as its message. */
  private static String detail(Throwable cause) {
    return String.valueOf(cause.getMessage()).lines().findFirst().orElse("");
  }
}
