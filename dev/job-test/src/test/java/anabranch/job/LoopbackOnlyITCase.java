// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.kafka.security.CertificateAuthority;
import anabranch.kafka.security.Endpoint;
import anabranch.kafka.security.Logins;
import anabranch.kafka.security.SecuredBroker;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlinkSettings;
import anabranch.local.SecuredFlink;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Other hosts may reach only the one port that has TLS and logins for them. */
@EnabledOnOs(OS.LINUX)
@Tag("slow")
class LoopbackOnlyITCase {

  private static final String LISTENING = "0A";
  private static final ModelManifest MANIFEST =
      Segmenter.manifest(
          "custom",
          Map.of(),
          4,
          List.of(
              new Segmenter.BlockShape(
                  "block", List.of(new Segmenter.TensorShape("w", List.of(3), Role.PARAMETER)))));

  @Test
  void everyListenerIsOnLoopback() throws Exception {
    Set<InetSocketAddress> before = listeners();
    try (LocalFederation federation =
        LocalFederation.of("federation=loopback", "model.ring=4")
            .model(ring -> MANIFEST, List.of(new float[3]))
            .start()) {
      Set<InetSocketAddress> opened = listeners();
      opened.removeAll(before);

      assertThat(opened)
          .extracting(InetSocketAddress::getPort)
          .contains(federation.webUi().getPort());
      assertThat(opened)
          .as("broker, controller, REST and BLOB server")
          .hasSizeGreaterThanOrEqualTo(4)
          .allMatch(listener -> listener.getAddress().isLoopbackAddress(), "on loopback");
    }
  }

  /** The settings are those of {@code serve --address}, behind NAT. */
  @Test
  void onlyThePortForSitesIsPublic(@TempDir Path folder) throws Exception {
    Set<InetSocketAddress> before = listeners();
    CertificateAuthority authority = CertificateAuthority.create();
    String password = Logins.newPassword();
    Endpoint address = new Endpoint("192.0.2.7", FreePort.find());
    LocalBrokerSettings broker =
        new SecuredBroker(authority, password, List.of(address.host()), Duration.ofDays(1))
            .open(
                LocalBrokerSettings.temporary().withPort(FreePort.find()),
                address,
                new Endpoint("0.0.0.0", address.port()));
    SecuredFlink flink = new SecuredFlink(folder.resolve("internal.p12"));
    flink.writeKeyStore();
    try (LocalFederation federation =
        LocalFederation.of(
                "federation=secured",
                "model.ring=4",
                "kafka.properties.security.protocol=SASL_SSL",
                "kafka.properties.sasl.mechanism=PLAIN",
                "kafka.properties.sasl.jaas.config=%s required username=\"operator\" password=\"%s\";"
                    .formatted(PlainLoginModule.class.getName(), password),
                "kafka.properties.ssl.truststore.type=PEM",
                "kafka.properties.ssl.truststore.certificates=" + authority.certificate())
            .broker(broker)
            .flink(flink.apply(LocalFlinkSettings.temporary()))
            .model(ring -> MANIFEST, List.of(new float[3]))
            .start()) {
      Set<InetSocketAddress> opened = listeners();
      opened.removeAll(before);

      assertThat(opened)
          .filteredOn(listener -> !listener.getAddress().isLoopbackAddress())
          .extracting(InetSocketAddress::getPort)
          .containsExactly(address.port());
      assertThat(opened)
          .extracting(InetSocketAddress::getPort)
          .filteredOn(port -> port != federation.webUi().getPort())
          .as("sites, operator, controller and BLOB server with TLS, and the jobs without")
          .hasSize(5)
          .filteredOn(port -> speaksTls(port))
          .hasSize(4);
    }
  }

  /** Only a TLS server gets as far as showing a certificate, which nobody trusts by default. */
  private static boolean speaksTls(int port) {
    try (SSLSocket socket =
        (SSLSocket) SSLSocketFactory.getDefault().createSocket("localhost", port)) {
      socket.setSoTimeout(60_000);
      socket.startHandshake();
      return true;
    } catch (IOException e) {
      return e.getCause() instanceof CertificateException;
    }
  }

  /** The TCP listeners of this process. */
  private static Set<InetSocketAddress> listeners() throws IOException {
    Set<String> own = ownFiles();
    Set<InetSocketAddress> listeners = new HashSet<>();
    for (String table : List.of("tcp", "tcp6")) {
      Path file = Path.of("/proc/self/net", table);
      for (String line : Files.exists(file) ? Files.readAllLines(file) : List.<String>of()) {
        String[] columns = line.strip().split("\\s+");
        if (columns[3].equals(LISTENING) && own.contains("socket:[" + columns[9] + "]")) {
          listeners.add(address(columns[1]));
        }
      }
    }
    return listeners;
  }

  private static Set<String> ownFiles() throws IOException {
    Set<String> targets = new HashSet<>();
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/self/fd"))) {
      for (Path descriptor : descriptors.toList()) {
        try {
          targets.add(Files.readSymbolicLink(descriptor).toString());
        } catch (NoSuchFileException closedMeanwhile) {
          // A listener stays open, so this was something else.
        }
      }
    }
    return targets;
  }

  /** Linux prints an address as hexadecimal 32-bit words in the machine's byte order. */
  private static InetSocketAddress address(String text) throws IOException {
    String[] parts = text.split(":");
    ByteBuffer bytes = ByteBuffer.allocate(parts[0].length() / 2).order(ByteOrder.nativeOrder());
    for (int i = 0; i < parts[0].length(); i += 8) {
      bytes.putInt(Integer.parseUnsignedInt(parts[0], i, i + 8, 16));
    }
    return new InetSocketAddress(
        InetAddress.getByAddress(bytes.array()), Integer.parseInt(parts[1], 16));
  }
}
