// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import java.io.StringReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.error.MarkedYAMLException;
import org.yaml.snakeyaml.error.YAMLException;
import org.yaml.snakeyaml.nodes.MappingNode;
import org.yaml.snakeyaml.nodes.Node;
import org.yaml.snakeyaml.nodes.NodeTuple;
import org.yaml.snakeyaml.nodes.ScalarNode;
import org.yaml.snakeyaml.nodes.SequenceNode;
import org.yaml.snakeyaml.nodes.Tag;
import org.yaml.snakeyaml.reader.ReaderException;

/**
 * Reads YAML as a stream of entries with dotted paths and line numbers. Nested sections and dotted
 * keys mean the same. Scalars are kept as written: what they are is for the table of keys to say.
 */
final class YamlEntries {

  static final int LIMIT_MIB = 3;

  /** Aliases can be recursive or expand exponentially, so the size of the file bounds neither. */
  private static final int MAX_DEPTH = 50;

  private static final int MAX_EXPANDED_CHARACTERS = 4 * LIMIT_MIB << 20;

  private final ConfigErrors errors;
  private final Consumer<ConfigEntry> entries;
  private final Map<String, String> origins = new HashMap<>();
  private long expandedCharacters;

  private YamlEntries(ConfigErrors errors, Consumer<ConfigEntry> entries) {
    this.errors = errors;
    this.entries = entries;
  }

  /**
   * @param yaml one document
   * @param errors takes what is wrong with its form
   * @param entries takes every scalar, in the order of the document
   */
  static void read(String yaml, ConfigErrors errors, Consumer<ConfigEntry> entries) {
    LoaderOptions options = new LoaderOptions();
    options.setNestingDepthLimit(MAX_DEPTH);
    try {
      new YamlEntries(errors, entries)
          .documents(new Yaml(options).composeAll(new StringReader(yaml)).iterator());
    } catch (MarkedYAMLException e) {
      errors.add("", "line " + (e.getProblemMark().getLine() + 1), "invalid YAML: " + problem(e));
    } catch (ReaderException e) {
      String before = yaml.substring(0, yaml.indexOf(e.getCodePoint()) + 1);
      errors.add(
          "",
          "line " + before.lines().count(),
          "invalid YAML: remove the control character U+%04X".formatted(e.getCodePoint()));
    } catch (YAMLException e) {
      errors.add("", "file", "invalid YAML: " + e.getMessage());
    }
  }

  /** The exception's own message quotes the line, which may hold a password. */
  private static String problem(MarkedYAMLException e) {
    if (e.getProblem().contains("(TAB)")) {
      return "found a tab; indent with spaces";
    }
    return e.getContext() == null || e.getContextMark() == null
        ? e.getProblem()
        : "%s (%s from line %d)"
            .formatted(e.getProblem(), e.getContext(), e.getContextMark().getLine() + 1);
  }

  private void documents(Iterator<Node> documents) {
    boolean seen = false;
    while (documents.hasNext()) {
      Node document = documents.next();
      if (document.getTag().equals(Tag.NULL)) {
        continue;
      }
      if (seen) {
        errors.add("", origin(document), "found a second YAML document, expected one");
        return;
      }
      seen = true;
      if (document instanceof MappingNode keys) {
        section("", keys, 0);
      } else {
        String found = document instanceof ScalarNode text ? "'" + text.getValue() + "'" : "a list";
        errors.add("", origin(document), "found %s, expected keys".formatted(found));
      }
    }
  }

  private void section(String prefix, MappingNode section, int depth) {
    for (NodeTuple member : members(section, depth)) {
      String path = prefix + name(member);
      String origin = origin(member.getKeyNode());
      Node value = member.getValueNode();
      expand(path, depth);
      if (value instanceof MappingNode nested) {
        section(path + ".", nested, depth + 1);
      } else if (value instanceof SequenceNode list) {
        list(path, origin, list);
      } else {
        scalar(new ConfigEntry(path, text((ScalarNode) value), origin));
      }
    }
  }

  /** A section's own members, then those of its merge keys that it does not override. */
  private List<NodeTuple> members(MappingNode section, int depth) {
    List<NodeTuple> members = new ArrayList<>();
    List<Node> merged = new ArrayList<>();
    Set<String> names = new HashSet<>();
    for (NodeTuple member : section.getValue()) {
      Node value = member.getValueNode();
      if (member.getKeyNode().getTag().equals(Tag.MERGE)) {
        merged.addAll(value instanceof SequenceNode list ? list.getValue() : List.of(value));
      } else if (member.getKeyNode() instanceof ScalarNode) {
        expand(name(member), depth);
        names.add(name(member));
        members.add(member);
      } else {
        errors.add("", origin(member.getKeyNode()), "found a list or section, expected a key");
      }
    }
    for (Node source : merged) {
      expand("<<", depth);
      if (source instanceof MappingNode keys) {
        members(keys, depth + 1).stream()
            .filter(each -> names.add(name(each)))
            .forEach(members::add);
      } else {
        errors.add("", origin(source), "'<<' merges sections, but this is not one");
      }
    }
    return members;
  }

  /** A list is another way to write values with commas between them. */
  private void list(String path, String origin, SequenceNode list) {
    if (ConfigKeys.all().stream()
        .anyMatch(key -> key.path().equals(path) && !key.type().isList())) {
      errors.add(path, origin, "found a list, expected one value");
      return;
    }
    List<String> items = new ArrayList<>();
    for (Node item : list.getValue()) {
      String text = item instanceof ScalarNode scalar ? text(scalar) : null;
      if (text == null || text.contains(",")) {
        errors.add(
            path,
            origin,
            "item %d of the list must be one value without a comma".formatted(items.size() + 1));
        return;
      }
      items.add(text);
    }
    scalar(new ConfigEntry(path, items.isEmpty() ? null : String.join(",", items), origin));
  }

  private String text(ScalarNode scalar) {
    expand(scalar.getValue(), 0);
    return scalar.getTag().equals(Tag.NULL) ? null : scalar.getValue();
  }

  private void expand(String text, int depth) {
    expandedCharacters += text.length() + 1;
    if (depth > MAX_DEPTH || expandedCharacters > MAX_EXPANDED_CHARACTERS) {
      throw new YAMLException("its aliases refer to themselves or expand too far; write them out");
    }
  }

  private static String name(NodeTuple member) {
    return ((ScalarNode) member.getKeyNode()).getValue();
  }

  private void scalar(ConfigEntry entry) {
    String before = origins.putIfAbsent(entry.path(), entry.origin());
    if (before != null) {
      errors.add(entry, "duplicate key, first set on " + before);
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

  private static String origin(Node node) {
    return "line " + (node.getStartMark().getLine() + 1);
  }
}
