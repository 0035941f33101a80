// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.kafka.security.CertificateAuthority;
import anabranch.kafka.security.CertificateAuthority.Issued;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsParameters;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.io.StringWriter;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Date;
import java.util.List;
import javax.net.ssl.SSLParameters;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.openssl.jcajce.JcaPEMWriter;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FlinkTlsTest {
  private static final CertificateAuthority CA = CertificateAuthority.create();
  private static final CertificateAuthority OTHER = CertificateAuthority.create();
  private static final Duration MONTH = Duration.ofDays(30);

  @TempDir Path folder;
  private TestProxy server;

  @AfterEach
  void stop() {
    server.close();
  }

  private static Issued issue(CertificateAuthority ca, String host) {
    return ca.issue(List.of(host), Instant.now(), MONTH);
  }

  private Path write(String content) throws IOException {
    return Files.writeString(Files.createTempFile(folder, "", ".pem"), content);
  }

  /**
   * @param clients the certificates that it trusts, or null if it asks for none
   */
  private void serve(Issued own, String clients) throws IOException {
    var files =
        new FlinkAccess(
            clients == null ? null : write(clients),
            write(own.certificate()),
            write(own.key()),
            null,
            null);
    HttpsServer https = HttpsServer.create();
    https.setHttpsConfigurator(
        new HttpsConfigurator(new FlinkTls(files).context()) {
          @Override
          public void configure(HttpsParameters connection) {
            SSLParameters parameters = getSSLContext().getDefaultSSLParameters();
            parameters.setNeedClientAuth(clients != null);
            connection.setSSLParameters(parameters);
          }
        });
    server = new TestProxy(https);
  }

  private FlinkRest client(Path ca, Path certificate, Path key) {
    return new FlinkRest(
        server.address("https://127.0.0.1").toString(),
        new FlinkAccess(ca, certificate, key, null, null));
  }

  private static void assertAnswered(FlinkRest rest) throws IOException {
    assertThat(rest.get("/config").path("ok").asBoolean()).isTrue();
  }

  private static void assertFails(FlinkRest rest, String... words) {
    assertThatThrownBy(() -> rest.get("/config"))
        .isInstanceOf(UnavailableException.class)
        .hasMessageContainingAll(words);
  }

  @Test
  void privateCaIsReadAsPeopleSaveIt() throws IOException {
    serve(issue(CA, "127.0.0.1"), null);
    String pem = CA.certificate();
    String bundle = OTHER.certificate().strip() + "\ufeff" + pem;
    for (byte[] saved :
        List.of(
            bundle.getBytes(UTF_8),
            ("\ufeff" + pem.replace("\n", "\r\n")).getBytes(UTF_8),
            ("# Hôpital\n" + pem.indent(2) + "end\n").getBytes(UTF_8),
            pem.getBytes(UTF_16),
            Base64.getMimeDecoder().decode(pem.replaceAll("-----.*", "")))) {
      assertAnswered(client(Files.write(folder.resolve("ca"), saved), null, null));
    }
  }

  @Test
  void untrustedServerIsTrustedOnceTheFileHasItsCa() throws IOException {
    serve(issue(CA, "127.0.0.1"), null);
    Path ca = write(OTHER.certificate());
    FlinkRest rest = client(ca, null, null);

    assertFails(client(null, null, null), "is not trusted", "--flink-ca");
    assertFails(rest, "is not trusted", "--flink-ca");
    assertThat(server.paths()).isEmpty();
    Files.writeString(ca, CA.certificate());
    assertAnswered(rest);
  }

  @Test
  void hostNameIsVerified() throws IOException {
    serve(issue(CA, "flink.invalid"), null);

    assertFails(client(write(CA.certificate()), null, null), "is not trusted", "host name");
  }

  @Test
  void expiredCertificateIsCalledExpired() throws IOException {
    serve(CA.issue(List.of("127.0.0.1"), Instant.now().minus(MONTH), Duration.ofDays(1)), null);

    assertFails(client(write(CA.certificate()), null, null), "expired", "renew");
  }

  @Test
  void clientShowsItsCertificate() throws IOException {
    serve(issue(CA, "127.0.0.1"), CA.certificate());
    Path ca = write(CA.certificate());
    Issued own = issue(CA, "manager");
    Issued stranger = issue(OTHER, "manager");

    assertAnswered(client(ca, write(own.certificate()), write(own.key())));
    assertAnswered(client(ca, write(own.key() + CA.certificate() + own.certificate()), null));
    assertFails(client(ca, null, null), "--flink-cert");
    assertFails(client(ca, write(stranger.certificate() + stranger.key()), null), "--flink-cert");
  }

  /** RSA keys are written as PKCS#1, and the others as PKCS#8. */
  @ParameterizedTest
  @CsvSource({"RSA, SHA256withRSA", "Ed25519, Ed25519"})
  void selfSignedKeyOfAnotherTypeIsUsed(String type, String signature) throws Exception {
    KeyPair pair = KeyPairGenerator.getInstance(type).generateKeyPair();
    X500Name name = new X500Name("CN=manager");
    Date until = Date.from(Instant.now().plus(MONTH));
    StringWriter pem = new StringWriter();
    try (JcaPEMWriter writer = new JcaPEMWriter(pem)) {
      writer.writeObject(pair.getPrivate());
      writer.writeObject(
          new JcaX509v3CertificateBuilder(
                  name, BigInteger.ONE, new Date(0), until, name, pair.getPublic())
              .build(new JcaContentSignerBuilder(signature).build(pair.getPrivate())));
    }
    serve(issue(CA, "127.0.0.1"), pem.toString());

    assertAnswered(client(write(CA.certificate()), write(pem.toString()), null));
  }

  @Test
  void unusableFileIsNamedByItsOption() throws IOException {
    serve(issue(CA, "127.0.0.1"), null);
    Path own = write(issue(CA, "manager").certificate());
    String cut = CA.certificate().substring(0, 200);

    for (String content : List.of("", "<html>", CA.key())) {
      assertFails(client(write(content), null, null), "--flink-ca has no certificate");
    }
    assertFails(client(write(cut + CA.certificate()), null, null), "--flink-ca is cut off");
    assertFails(client(folder, null, null), "--flink-ca cannot be read");
    assertFails(client(null, own, null), "--flink-cert has no private key", "--flink-key");
    assertFails(client(null, own, write(CA.key())), "--flink-key has the private key of another");
  }
}
