// SPDX-License-Identifier: Apache-2.0
package anabranch.job.login;

import java.io.IOException;
import java.security.Provider;
import java.security.Security;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.UUID;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.sasl.SaslClient;
import javax.security.sasl.SaslClientFactory;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslClient;
import org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslClientCallbackHandler;

/**
 * Lets OAUTHBEARER work in every job that a Flink process runs. Kafka registers its SASL client
 * once per JVM, and that copy refuses the handlers of any later class loader. So each of these
 * handlers registers a provider of its own for as long as its Kafka client is open. A handler from
 * a login library has the same problem, so this one takes its place and passes the callbacks on.
 */
public final class OAuthClientHandler extends OAuthBearerSaslClientCallbackHandler {

  private static final String MECHANISM = OAuthBearerLoginModule.OAUTHBEARER_MECHANISM;

  /** The property that holds the class of the user's handler. */
  static final String DELEGATE = "anabranch." + SaslConfigs.SASL_CLIENT_CALLBACK_HANDLER_CLASS;

  private final Provider provider = new OwnProvider(this);

  /** Null if the user has named no handler. */
  private AuthenticateCallbackHandler delegate;

  /** Adds this handler to the properties of an OAUTHBEARER login, and returns them. */
  public static Properties addTo(Properties client) {
    if (MECHANISM.equals(client.getProperty(SaslConfigs.SASL_MECHANISM))) {
      String own = OAuthClientHandler.class.getName();
      Object given = client.put(SaslConfigs.SASL_CLIENT_CALLBACK_HANDLER_CLASS, own);
      String name = given instanceof Class<?> type ? type.getName() : Objects.toString(given, own);
      if (!name.strip().equals(own)) {
        client.put(DELEGATE, name.strip());
      }
    }
    return client;
  }

  @Override
  public void configure(
      Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> jaas) {
    super.configure(configs, mechanism, jaas);
    if (configs.get(DELEGATE) instanceof String name) {
      delegate = instantiate(name);
      delegate.configure(configs, mechanism, jaas);
    }
    // Kafka's provider throws instead of declining, so this one has to be asked first.
    Security.insertProviderAt(provider, 1);
  }

  private static AuthenticateCallbackHandler instantiate(String name) {
    try {
      return (AuthenticateCallbackHandler)
          LoginClasses.load(name).getDeclaredConstructor().newInstance();
    } catch (ReflectiveOperationException | ClassCastException e) {
      throw new KafkaException("cannot create the client callback handler " + name, e);
    }
  }

  @Override
  public void handle(Callback[] callbacks) throws IOException, UnsupportedCallbackException {
    if (delegate == null) {
      super.handle(callbacks);
    } else {
      delegate.handle(callbacks);
    }
  }

  @Override
  public void close() {
    Security.removeProvider(provider.getName());
    if (delegate != null) {
      delegate.close();
    }
    super.close();
  }

  private static final class OwnProvider extends Provider {

    private static final long serialVersionUID = 1;

    OwnProvider(OAuthClientHandler handler) {
      super("anabranch-oauth-" + UUID.randomUUID(), "1", "OAUTHBEARER for one Kafka client");
      putService(
          new Service(this, "SaslClientFactory", MECHANISM, Factory.class.getName(), null, null) {
            @Override
            public Object newInstance(Object parameter) {
              return new Factory(handler);
            }
          });
    }
  }

  private record Factory(OAuthClientHandler own) implements SaslClientFactory {

    @Override
    public SaslClient createSaslClient(
        String[] mechanisms,
        String authorizationId,
        String protocol,
        String serverName,
        Map<String, ?> properties,
        CallbackHandler handler) {
      return handler == own ? new OAuthBearerSaslClient(own) : null;
    }

    @Override
    public String[] getMechanismNames(Map<String, ?> properties) {
      return new String[] {MECHANISM};
    }
  }
}
