// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.SignatureException;
import java.security.cert.Certificate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** Whom the client trusts, and which certificate it shows. Both follow their files. */
final class FlinkTls {
  /** The keystore exists only in memory. */
  private static final char[] NO_PASSWORD = {};

  private final AccessFile ca;
  private final AccessFile certificate;
  private final AccessFile key;
  private byte[][] loaded;
  private SSLContext context;

  FlinkTls(FlinkAccess access) {
    ca = AccessFile.of("--flink-ca", access.ca());
    certificate = AccessFile.of("--flink-cert", access.certificate());
    key = access.key() == null ? certificate : AccessFile.of("--flink-key", access.key());
  }

  /** Returns the same object until a file changes. */
  synchronized SSLContext context() throws IOException {
    try {
      if (ca == null && certificate == null) {
        // This one follows the javax.net.ssl properties.
        return SSLContext.getDefault();
      }
      byte[][] now = {read(ca), read(certificate), read(key)};
      if (!Arrays.deepEquals(now, loaded)) {
        SSLContext next = SSLContext.getInstance("TLS");
        next.init(
            certificate == null ? null : identity(now[1], now[2]),
            ca == null ? null : trust(now[0]),
            null);
        context = next;
        loaded = now;
      }
      return context;
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot set up TLS for Flink: " + RootCause.describe(e), e);
    }
  }

  private static byte[] read(AccessFile file) throws IOException {
    return file == null ? null : file.read();
  }

  private TrustManager[] trust(byte[] bytes) throws GeneralSecurityException, IOException {
    KeyStore store = emptyStore();
    for (Certificate each : new CertificateFile(ca, bytes).certificates()) {
      store.setCertificateEntry("ca-" + store.size(), each);
    }
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    return factory.getTrustManagers();
  }

  private KeyManager[] identity(byte[] certificateBytes, byte[] keyBytes)
      throws GeneralSecurityException, IOException {
    List<Certificate> all = new CertificateFile(certificate, certificateBytes).certificates();
    PrivateKey own = new CertificateFile(key, keyBytes).key();
    List<Certificate> chain = new ArrayList<>();
    for (Certificate each : all) {
      chain.add(belongs(own, each) ? 0 : chain.size(), each);
    }
    if (!belongs(own, chain.get(0))) {
      throw key.refusal("has the private key of another certificate", "pass a matching pair");
    }
    KeyStore store = emptyStore();
    store.setKeyEntry("client", own, NO_PASSWORD, chain.toArray(Certificate[]::new));
    var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, NO_PASSWORD);
    return factory.getKeyManagers();
  }

  /** A server would only hang up on a key that does not belong to the certificate. */
  private static boolean belongs(PrivateKey key, Certificate certificate)
      throws GeneralSecurityException {
    Signature signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "RSA" -> "SHA256withRSA";
              case "EC", "ECDSA" -> "SHA256withECDSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    byte[] sample = certificate.getEncoded();
    signature.update(sample);
    byte[] signed = signature.sign();
    try {
      signature.initVerify(certificate.getPublicKey());
      signature.update(sample);
      return signature.verify(signed);
    } catch (InvalidKeyException | SignatureException e) {
      return false;
    }
  }

  /** Unlike PKCS12, this type accepts the issuers of a chain in any order. */
  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }
}
