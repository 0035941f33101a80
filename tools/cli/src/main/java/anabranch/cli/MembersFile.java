// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.text.TextFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The clients that an unmasking server accepts: a name and a public key per line, or the output of
 * {@code clients list}.
 *
 * @param keys public keys in lower-case hexadecimal, by client name
 * @param warnings one for each line that is neither a member, a comment nor the heading
 */
record MembersFile(Map<String, String> keys, List<String> warnings) {

  /** Enough for 400,000 lines of {@code clients list}. */
  private static final int LIMIT_MIB = 64;

  private static final Pattern SEPARATOR = Pattern.compile("\\h*[,;]\\h*|\\h+");
  private static final Pattern NAME = Pattern.compile("[A-Za-z0-9._-]{1,128}");
  private static final Pattern KEY = Pattern.compile("[0-9a-fA-F]{64}");
  private static final Pattern TIME = Pattern.compile("\\d{4}-\\d\\d-\\d\\d.*");

  static MembersFile read(Path file) throws IOException {
    Map<String, String> keys = new HashMap<>();
    List<String> warnings = new ArrayList<>();
    List<String> lines = TextFile.read(file, LIMIT_MIB).lenientText().lines().toList();
    for (int index = 0; index < lines.size(); index++) {
      String line = lines.get(index).split("#", 2)[0].replace("\"", "");
      List<String> fields = SEPARATOR.splitAsStream(line).filter(each -> !each.isEmpty()).toList();
      if (fields.isEmpty() || isHeading(fields)) {
        continue;
      }
      String place = "%s, line %d".formatted(file, index + 1);
      Optional<String> problem = problem(fields);
      if (problem.isPresent()) {
        warnings.add("%s is ignored: %s".formatted(place, problem.get()));
        continue;
      }
      String key = fields.get(1).toLowerCase(Locale.ROOT);
      String earlier = keys.put(fields.get(0), key);
      if (earlier != null && !earlier.equals(key)) {
        warnings.add(
            "%s replaces an earlier key of %s: remove one of the lines"
                .formatted(place, fields.get(0)));
      }
    }
    return new MembersFile(keys, warnings);
  }

  private static boolean isHeading(List<String> fields) {
    return fields.size() > 1
        && fields.get(0).equalsIgnoreCase("client")
        && fields.get(1).equalsIgnoreCase("key");
  }

  /** The columns after the key are the time of enrolment, of revocation, and the sample limit. */
  private static Optional<String> problem(List<String> fields) {
    if (fields.size() < 2 || !NAME.matcher(fields.get(0)).matches()) {
      return Optional.of("expected a client name and its public key");
    }
    String name = fields.get(0);
    if (!KEY.matcher(fields.get(1)).matches()) {
      return Optional.of(
          "the key of %s must be 64 hexadecimal digits; copy it again".formatted(name));
    }
    if (fields.size() > 3 && TIME.matcher(fields.get(3)).matches()) {
      return Optional.of(name + " is revoked");
    }
    if (fields.size() > 4 || fields.size() == 4 && !fields.get(3).matches("\\d+")) {
      return Optional.of(
          "unexpected text after the key of %s; start a comment with #".formatted(name));
    }
    return Optional.empty();
  }
}
