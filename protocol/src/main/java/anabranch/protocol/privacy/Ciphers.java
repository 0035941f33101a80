// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.Supplier;

/** The ciphers that there are. */
public enum Ciphers {
  LWE(publicKey -> new Lwe(), KeyStream::freshKey, Lwe.Key::new),
  PAILLIER(Paillier::new, Paillier::freshKey, Paillier.Key::new);

  private final Function<String, AdditiveCipher> adding;
  final Supplier<byte[]> freshKey;
  final Function<byte[], AdditiveCipher.Secret> secret;

  Ciphers(
      Function<String, AdditiveCipher> adding,
      Supplier<byte[]> freshKey,
      Function<byte[], AdditiveCipher.Secret> secret) {
    this.adding = adding;
    this.freshKey = freshKey;
    this.secret = secret;
  }

  /**
   * @throws IllegalArgumentException if no cipher has its name
   */
  public static AdditiveCipher of(Encryption encryption) {
    return named(encryption.cipher()).adding.apply(encryption.bareKey());
  }

  /** Bytes of the values of a segment, given by its index, on the model topic. */
  public static int storedBytes(ModelManifest manifest, int segment) {
    int length = manifest.segments().get(segment).length();
    return manifest.encryption() == null
        ? Float.BYTES * length
        : EncryptedBuffers.of(manifest, manifest.segments().get(segment))
            .map(EncryptedBuffers::storedBytes)
            .orElseGet(() -> of(manifest.encryption()).sumBytes(length));
  }

  static Ciphers named(String label) {
    return valueOf(label.toUpperCase(Locale.ROOT));
  }

  String label() {
    return name().toLowerCase(Locale.ROOT);
  }
}
