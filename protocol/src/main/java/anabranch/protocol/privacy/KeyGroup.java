// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Openers;
import anabranch.protocol.model.Digest;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.signature.RecordSignature;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The public record of a key agreement between unmasking servers, which the operator relays.
 *
 * <p>The first server of each {@linkplain Openers#members set} generates the set's key and encrypts
 * it to the set's servers. An operator who replaces any key changes the {@link #fingerprint}.
 *
 * @param members the lines {@code job KEY}, {@code opener NAME IDENTITY} and {@code site NAME KEY}
 * @param deals what each server has contributed so far, by name; see {@link OpenerIdentity#deal}
 */
@Internal
public record KeyGroup(String members, Map<String, String> deals) {
  static final String IDENTITY = "/opener-identity";
  static final String DEAL = "/deal";

  private static final int FINGERPRINT_DIGITS = 32;
  private static final Pattern LINE =
      Pattern.compile(
          "(job|site [\\w.-]{1,128}) [0-9a-f]{64}|opener [\\w.-]{1,128} [0-9a-f]{64}:[0-9a-f]{208}");

  /**
   * @throws IllegalArgumentException if a line of the members is invalid
   */
  public KeyGroup {
    deals = Map.copyOf(deals);
    if (!Stream.of(members.split("\n", -1)).allMatch(LINE.asMatchPredicate())) {
      throw new IllegalArgumentException("the list of keys is damaged, or from a newer release");
    }
  }

  /**
   * Begins an agreement.
   *
   * @param openers the identities of the unmasking servers, by name
   * @param sites the sites' public keys, by name
   */
  public static KeyGroup propose(
      String jobKey, Map<String, String> openers, Map<String, String> sites) {
    List<String> lines = new ArrayList<>(List.of("job " + jobKey));
    new TreeMap<>(openers).forEach((name, key) -> lines.add("opener " + name + " " + key));
    new TreeMap<>(sites).forEach((name, key) -> lines.add("site " + name + " " + key));
    return new KeyGroup(String.join("\n", lines), Map.of());
  }

  public String id() {
    return sha256(members);
  }

  /** The identities of the unmasking servers by name, in the order of their numbers. */
  public Map<String, String> identities() {
    return entries("opener");
  }

  /** The sites' public keys by name. */
  public Map<String, String> sites() {
    return entries("site");
  }

  private Map<String, String> entries(String kind) {
    Map<String, String> found = new TreeMap<>();
    Set<String> keys = new HashSet<>();
    for (String line : members.split("\n")) {
      String[] words = line.split(" ");
      // One party that is listed twice would count twice toward a threshold.
      if (words[0].equals(kind) && (found.put(words[1], words[2]) != null || !keys.add(words[2]))) {
        throw new IllegalArgumentException(
            "the name or key of %s is listed twice".formatted(words[1]));
      }
    }
    return found;
  }

  /** The number of servers that must answer: two thirds. */
  public int threshold() {
    return (2 * identities().size() + 2) / 3;
  }

  /**
   * @throws IllegalArgumentException unless that server has signed the deal for this group
   */
  public KeyGroup withDeal(String opener, String deal) {
    Map<String, String> all = new HashMap<>(deals);
    all.put(opener, deal);
    KeyGroup next = new KeyGroup(members, all);
    next.dealt(opener);
    return next;
  }

  /** The servers that have not contributed yet. */
  public List<String> awaited() {
    return identities().keySet().stream().filter(name -> !deals.containsKey(name)).toList();
  }

  /**
   * @throws IllegalArgumentException if a deal is missing or was changed
   */
  public Openers openers() {
    return new Openers(
        threshold(),
        identities().values().stream()
            .map(identity -> verified(IDENTITY, identity).signer())
            .toList(),
        IntStream.of(sets()).mapToObj(set -> dealtFor(set).get(0)).toList());
  }

  /** What the sites compare with the unmasking servers. It covers every key of the group. */
  public String fingerprint() {
    return sha256(members + "\n" + openers()).substring(0, FINGERPRINT_DIGITS);
  }

  int[] sets() {
    return Openers.members(identities().size(), threshold());
  }

  /** A set's public key, followed by its private key as encrypted to each of its servers. */
  List<String> dealtFor(int set) {
    String dealer = List.copyOf(identities().keySet()).get(Integer.numberOfTrailingZeros(set));
    return Stream.of(dealt(dealer).split(";"))
        .map(entry -> List.of(entry.split(",")))
        .filter(words -> words.get(0).equals("" + set) && words.size() == 2 + Integer.bitCount(set))
        .map(words -> words.subList(1, words.size()))
        .findFirst()
        .orElseThrow(
            () -> new IllegalArgumentException("a key of %s is missing".formatted(dealer)));
  }

  private String dealt(String opener) {
    Signed deal = verified(DEAL + id(), deals.getOrDefault(opener, ""));
    if (!deal.signer().equals(verified(IDENTITY, identities().get(opener)).signer())) {
      throw new IllegalArgumentException(
          "the keys of %s were signed by another party".formatted(opener));
    }
    return deal.content();
  }

  /** Text with the public key that has signed it. */
  public record Signed(String content, String signer) {}

  /** Returns {@code CONTENT:SIGNATURE}. A purpose begins with a slash, as no topic does. */
  public static String signed(ClientKey key, String purpose, String content) {
    return content
        + ":"
        + Bytes.of(key.sign(purpose, new byte[0], 0, KeyStream.ascii(content))).toHex();
  }

  /**
   * Reads what {@link #signed} returns.
   *
   * @throws IllegalArgumentException if the signature is missing or wrong
   */
  public static Signed verified(String purpose, String text) {
    String[] parts = text.split(":", -1);
    if (parts.length == 2) {
      RecordSignature signature = RecordSignature.read(HexFormat.of().parseHex(parts[1]));
      if (signature.fits(purpose, new byte[0], KeyStream.ascii(parts[0]))) {
        return new Signed(parts[0], signature.key().toHex());
      }
    }
    throw new IllegalArgumentException("a key has no valid signature");
  }

  private static String sha256(String text) {
    byte[] bytes = KeyStream.ascii(text);
    return Digest.ofContent(bytes, 0, bytes.length).toHex();
  }
}
