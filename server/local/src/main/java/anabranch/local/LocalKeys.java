// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.client.protection.Opener;
import anabranch.client.protection.PrivacyFloor;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.OpenerKey;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The keys of all parties of a federation in one place, which is what they must never be in
 * earnest.
 *
 * @param settings keys of {@code federation.yaml} that name them, each {@code key=value}
 * @param openerKeys of the openers that answer
 * @param modelKeyFile null unless the model is encrypted
 */
public record LocalKeys(
    List<String> settings, List<OpenerKey> openerKeys, ModelKey modelKey, Path modelKeyFile) {

  public static final LocalKeys NONE = new LocalKeys(List.of(), List.of(), ModelKey.NONE, null);

  /**
   * New keys for a protection; two of three openers suffice.
   *
   * @param folder that exists; it gets {@code job.key} or {@code model.key}
   */
  public static LocalKeys generate(Protection.Kind kind, Ciphers cipher, Path folder)
      throws IOException {
    List<String> settings = new ArrayList<>(List.of("protection.kind=" + kind.keyword()));
    if (kind == Protection.Kind.ENCRYPTED) {
      ModelKey key = ModelKey.generate(cipher);
      key.write(folder.resolve("model.key"));
      return new LocalKeys(settings, List.of(), key, folder.resolve("model.key"));
    }
    if (kind.seals()) {
      ExchangeKey key = ExchangeKey.generate();
      key.write(folder.resolve("job.key"));
      settings.add("protection.job-key=" + key.publicKey().toHex());
      settings.add("protection.key-file=" + folder.resolve("job.key"));
    }
    List<OpenerKey> openers = kind == Protection.Kind.MASKED ? OpenerKey.generate(3, 2) : List.of();
    openers.stream().limit(1).forEach(key -> settings.add("protection.openers=" + key.openers()));
    return new LocalKeys(settings, openers, ModelKey.NONE, null);
  }

  /** What the federation's clients accept. */
  public PrivacyFloor floor(FederationConfig config) {
    return PrivacyFloor.of(config.privacy().protection(), config.training().noise(), modelKeyFile)
        .allowing(config.encoding());
  }

  /** Openers that have answered nothing yet. */
  public List<Opener> openers() {
    return openerKeys.stream()
        .map(key -> new Opener(key, Masks.FEWEST_CONTRIBUTORS, null, null))
        .toList();
  }
}
