// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Reads YAML as a stream of entries with dotted paths and line numbers. Nested sections and dotted
 * keys mean the same. Scalars are kept as written: what they are is for the table of keys to say.
 */
final class YamlEntries {

  private final JsonParser parser;
  private final ConfigErrors errors;
  private final Consumer<ConfigEntry> entries;
  private final Map<String, String> origins = new HashMap<>();

  private YamlEntries(JsonParser parser, ConfigErrors errors, Consumer<ConfigEntry> entries) {
    this.parser = parser;
    this.errors = errors;
    this.entries = entries;
  }

  /**
   * @param yaml one document
   * @param errors takes what is wrong with its form
   * @param entries takes every scalar, in the order of the document
   */
  static void read(String yaml, ConfigErrors errors, Consumer<ConfigEntry> entries) {
    try (JsonParser parser = new YAMLFactory().createParser(yaml)) {
      new YamlEntries(parser, errors, entries).document();
    } catch (JsonProcessingException e) {
      // What is nested too deeply has no place.
      String place = e.getLocation() == null ? "file" : "line " + e.getLocation().getLineNr();
      errors.add("", place, "invalid YAML: " + firstLine(e));
    } catch (IOException e) {
      throw new IllegalStateException("reading from memory failed", e);
    }
  }

  private static String firstLine(JsonProcessingException e) {
    return e.getOriginalMessage().lines().findFirst().orElse("unreadable");
  }

  private void document() throws IOException {
    JsonToken first = parser.nextToken();
    if (first == JsonToken.START_OBJECT) {
      section("");
      if (parser.nextToken() != null) {
        errors.add("", origin(), "a second document begins; one is expected");
      }
    } else if (first != null) {
      errors.add("", origin(), "found '%s', expected keys".formatted(parser.getText()));
    }
  }

  /** Reads up to the end of the section whose beginning was read. */
  private void section(String prefix) throws IOException {
    while (parser.nextToken() != JsonToken.END_OBJECT) {
      String path = prefix + parser.currentName();
      String origin = origin();
      switch (parser.nextToken()) {
        case START_OBJECT -> section(path + ".");
        case START_ARRAY -> {
          parser.skipChildren();
          errors.add(path, origin, "found a list, expected one value");
        }
        case VALUE_NULL -> scalar(new ConfigEntry(path, null, origin));
        default -> scalar(new ConfigEntry(path, parser.getText(), origin));
      }
    }
  }

  private void scalar(ConfigEntry entry) {
    String before = origins.putIfAbsent(entry.path(), entry.origin());
    if (before != null) {
      errors.add(entry, "given before, on " + before);
    } else if (entry.path().equals("format")) {
      requireKnownFormat(entry);
    } else {
      entries.accept(entry);
    }
  }

  /** The optional version of the file. The keys of a newer one are not worth reporting. */
  private void requireKnownFormat(ConfigEntry entry) {
    String format = String.valueOf(entry.text());
    if (!format.matches("[1-9][0-9]*")) {
      errors.add(entry, "found '%s', expected the file's version: 1".formatted(format));
    } else if (!format.equals("1")) {
      errors.add(
          "",
          entry.origin(),
          "the file is for a newer release (format %s, this release reads up to 1): use that release"
              .formatted(format));
    }
  }

  private String origin() {
    return "line " + parser.currentTokenLocation().getLineNr();
  }
}
