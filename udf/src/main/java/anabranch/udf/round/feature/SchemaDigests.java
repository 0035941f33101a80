// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Reports sites whose columns, classes or adapters differ from the majority's. Sites cannot read
 * each other's check-ins, so the job compares the digests in them.
 */
final class SchemaDigests implements RoundFeature, StateSection {
  private static final Pattern WORD = Pattern.compile(" digests=([0-9a-f.]+)(?: |$)");

  /** What each position of the word covers. Further positions are ignored. */
  private static final List<String> SUBJECTS =
      List.of(
          "column names",
          "column order",
          "columns of the second table",
          "class indices",
          "category codes",
          "label2id",
          "PEFT configuration");

  /** Every checkpoint holds the digests, so a large fleet is compared with its latest sites. */
  private static final int MAX_SITES = 1_000;

  private final SiteNotices notices;

  /** By client id, the latest check-in last. A site that has left stays, as its updates do. */
  private final Map<String, List<String>> digests = new LinkedHashMap<>();

  private final Set<String> reported = new HashSet<>();

  SchemaDigests(SiteNotices notices) {
    this.notices = notices;
  }

  void take(ClientCheckIn checkIn) {
    Matcher word = WORD.matcher(checkIn.agent());
    List<String> now = word.find() ? parse(word.group(1)) : List.of();
    if (!now.equals(digests.remove(checkIn.clientId()))) {
      reported.remove(checkIn.clientId());
    }
    if (!now.isEmpty()) {
      digests.put(checkIn.clientId(), now);
    }
    if (digests.size() > MAX_SITES) {
      String oldest = digests.keySet().iterator().next();
      digests.remove(oldest);
      reported.remove(oldest);
    }
  }

  private static List<String> parse(String word) {
    String[] parts = word.split("\\.");
    return IntStream.range(0, SUBJECTS.size())
        .mapToObj(at -> at < parts.length ? parts[at] : "")
        .toList();
  }

  @Override
  public void onCommit(Commit commit) {
    if (digests.values().stream().distinct().count() < 2) {
      return;
    }
    List<List<Group>> groups = IntStream.range(0, SUBJECTS.size()).mapToObj(this::groups).toList();
    for (String site : commit.round().completeByClient().keySet()) {
      String differences = digests.containsKey(site) ? differences(digests.get(site), groups) : "";
      if (!differences.isEmpty() && reported.add(site)) {
        notices.add(
            new SiteNotice(
                commit.round().plan().round(),
                site,
                SiteNotice.Kind.MISMATCH,
                "differs %s. Its updates still count, and harm the model unless fit corrects this: see docs/consistent-data.md"
                    .formatted(differences)));
      }
    }
  }

  /** The sites that have one digest. */
  private record Group(String digest, List<String> sites) {
    String describe() {
      return sites.get(0) + (sites.size() > 1 ? " and " + (sites.size() - 1) + " more" : "");
    }
  }

  /** The largest group, or two in a tie, so that every site differs from one of them. */
  private List<Group> groups(int subject) {
    Map<String, List<String>> sites = new TreeMap<>();
    digests.forEach(
        (site, own) -> sites.computeIfAbsent(own.get(subject), key -> new ArrayList<>()).add(site));
    sites.remove("");
    List<Group> ranked =
        sites.entrySet().stream()
            .map(entry -> new Group(entry.getKey(), entry.getValue().stream().sorted().toList()))
            .sorted(Comparator.comparingInt(group -> -group.sites().size()))
            .limit(2)
            .toList();
    return ranked.stream()
        .filter(group -> group.sites().size() == ranked.get(0).sites().size())
        .toList();
  }

  private static String differences(List<String> own, List<List<Group>> groups) {
    Map<Integer, String> found = new TreeMap<>();
    for (int subject = 0; subject < SUBJECTS.size(); subject++) {
      for (Group group : groups.get(subject)) {
        if (!own.get(subject).isEmpty() && !own.get(subject).equals(group.digest())) {
          found.putIfAbsent(
              subject, "in its %s from %s".formatted(SUBJECTS.get(subject), group.describe()));
        }
      }
    }
    if (found.containsKey(0)) {
      found.remove(1); // other names also change the digest of the order
    }
    return String.join(", and ", found.values());
  }

  @Override
  public String name() {
    return "schema-digests";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeInt(digests.size());
    for (Map.Entry<String, List<String>> site : digests.entrySet()) {
      out.writeUTF(site.getKey());
      out.writeUTF(String.join(".", site.getValue()));
      out.writeBoolean(reported.contains(site.getKey()));
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    for (int left = in.readInt(); left > 0; left--) {
      String site = in.readUTF();
      digests.put(site, parse(in.readUTF()));
      if (in.readBoolean()) {
        reported.add(site);
      }
    }
  }
}
