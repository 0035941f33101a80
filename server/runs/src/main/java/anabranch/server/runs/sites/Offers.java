// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;

/** Builds the inboxes of the members. */
@Internal
public final class Offers {
  /**
   * For the inputs, readers and encodings in one inbox. Its other content takes up to 880 KB of 1
   * MiB.
   */
  private static final int MAX_DESCRIPTION_BYTES = 150_000;

  /** For the runs' lists of sites in one inbox. */
  private static final int MAX_SITE_BYTES = 80_000;

  private static final int BYTES_AROUND_TEXT = 3;

  private final Function<String, Optional<Inbox.Group>> groups;
  private final List<Researcher> researchers;
  private final Map<String, Inbox> inboxes = new HashMap<>();
  private final Map<String, Integer> named = new HashMap<>();
  private final Map<String, Integer> described = new HashMap<>();

  /** Those that fit, by the run's id and the site. */
  private final Map<List<Object>, String> inputs = new HashMap<>();

  private Offers(Function<String, Optional<Inbox.Group>> groups, List<Researcher> researchers) {
    this.groups = groups;
    this.researchers = researchers;
  }

  /**
   * Returns the inbox of each addressed member.
   *
   * @param researchers null while they are unknown
   */
  public static Map<String, Inbox> of(
      List<Run> runs,
      Collection<String> addressed,
      Function<String, Optional<Inbox.Group>> groups,
      List<Researcher> researchers,
      Function<Run, Inbox.Turn> turns) {
    Offers offers = new Offers(groups, researchers);
    addressed.forEach(member -> offers.inboxes.put(member, Inbox.empty()));
    runs.forEach(offers::makeRoomForInput);
    runs.forEach(run -> offers.add(run, turns.apply(run)));
    return offers.inboxes;
  }

  /** A site keeps an input, so that takes its room only until the site has answered. */
  private void makeRoomForInput(Run run) {
    List<String> lacking =
        run.current().sites().stream()
            .filter(site ->
                !run.status().sites().containsKey(site)
                    || run.status().sites().get(site).mayLackInput())
            .toList();
    if (lacking.isEmpty() || !run.isInline() || !isOffered(run.status())) {
      return;
    }
    String input;
    try {
      input = Base64.getEncoder().encodeToString(Files.readAllBytes(run.input()));
    } catch (IOException e) {
      // This must not hold up other runs. The sites report that they are waiting for it.
      return;
    }
    for (String site : lacking) {
      if (described.getOrDefault(site, 0) + input.length() <= MAX_DESCRIPTION_BYTES) {
        described.merge(site, input.length(), Integer::sum);
        inputs.put(List.of(run.id(), site), input);
      }
    }
  }

  private static boolean isOffered(RunStatus status) {
    return status.outcome() == null || status.hasCompleted();
  }

  private void add(Run run, Inbox.Turn turn) {
    RunStatus status = run.status();

    List<String> sites = run.current().sites();
    List<String> exposed = exposedIn(run);

    Inbox.Offer whole = Inbox.Offer.of(run, readersOf(run), encodingOf(run), sites, exposed, null);
    boolean isInline = run.isInline();
    int siteBytes = bytesOf(sites) + bytesOf(exposed);
    int bytes = descriptionBytes(whole);
    for (String member : run.current().members()) {
      Inbox inbox = inboxes.get(member);
      boolean isSite = run.definition().sites().contains(member);
      boolean isOffered = isOffered(status);
      if (status.resumableUntil() != null) {
        inbox.suspended().add(run.definition().uid());
        isOffered = false;
      } else if (status.outcome() == null && status.outdated().contains(member)) {
        inbox.suspended().add(run.definition().uid());
        isOffered = false;
      }
      if (isOffered) {
        // A site waits for the list of sites, which a run gets once earlier runs have ended.
        boolean isListed = isSite && named.merge(member, siteBytes, Integer::sum) <= MAX_SITE_BYTES;
        boolean isDescribed =
            isListed && described.merge(member, bytes, Integer::sum) <= MAX_DESCRIPTION_BYTES;
        Inbox.Shared shared =
            run.definition().sharesJob()
                ? new Inbox.Shared(isInline, inputs.get(List.of(run.id(), member)), turn)
                : null;
        inbox
            .runs()
            .add(
                Inbox.Offer.of(
                    run,
                    isDescribed ? whole.readers() : null,
                    isDescribed ? whole.encoding() : null,
                    isListed ? sites : null,
                    isListed ? exposed : List.of(),
                    shared));
        groups.apply(status.group()).ifPresent(keys -> inbox.groups().put(status.group(), keys));
        Provenance used = status.provenance().get(member);
        if (used != null) {
          used.restores().forEach(restore -> inbox.restores().add(restore.at()));
          if (!run.trains() && used.release() != null) {
            inbox.begun().add(run.definition().uid());
          }
        }
      }
    }
  }

  /** A site cannot know of a run that it had no part in, so the other sites tell it. */
  private static List<String> exposedIn(Run run) {
    return run.status().sites().values().stream()
        .flatMap(state -> state.exposes().stream())
        .distinct()
        .filter(run.current().sites()::contains)
        .sorted()
        .toList();
  }

  private List<String> readersOf(Run run) {
    return researchers == null
        ? null
        : researchers.stream()
            .filter(each -> !each.isRevoked() && each.sees(run.definition()))
            .map(Researcher::name)
            .distinct()
            .sorted()
            .toList();
  }

  private static Map<String, String> encodingOf(Run run) {
    if (!run.trains()) {
      return null;
    }
    Map<String, String> encoding = new TreeMap<>();
    run.definition()
        .effective()
        .forEach((key, value) -> {
          boolean isStated = run.definition().settings().containsKey(key);
          if (key.equals("encoding.preset") || key.startsWith("encoding.") && isStated) {
            encoding.put(key, value);
          }
        });
    return encoding;
  }

  private static int descriptionBytes(Inbox.Offer offer) {
    List<String> texts = new ArrayList<>(Objects.requireNonNullElse(offer.readers(), List.of()));
    if (offer.encoding() != null) {
      texts.addAll(offer.encoding().keySet());
      texts.addAll(offer.encoding().values());
    }
    return bytesOf(texts);
  }

  private static int bytesOf(List<String> texts) {
    return texts.stream().mapToInt(text -> text.length() + BYTES_AROUND_TEXT).sum();
  }
}
