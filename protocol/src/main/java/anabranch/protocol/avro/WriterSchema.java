// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.apache.avro.Schema;

/**
 * Parses the untrusted schema of a {@link SelfDescribingRecord}.
 *
 * <p>The limits are checked on the JSON tree before Avro sees the schema. They keep the work for a
 * record linear in its size, and the verdict depends on the text alone, so a restored job repeats
 * it. {@code writer_schema.py} applies the same limits.
 */
final class WriterSchema {

  static final int MAX_BYTES = 65_536;
  static final int MAX_DEPTH = 32;

  /** Counted with every reference expanded, because references allow exponential growth. */
  static final int MAX_TYPES = 2_000;

  /** Nulls and records take no bytes, so the size of a body does not bound their number. */
  static final int MAX_VALUES_PER_BYTE = 8;

  private static final ObjectMapper JSON =
      new ObjectMapper().enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);
  private static final Set<String> PRIMITIVES =
      Set.of("boolean", "int", "long", "float", "double", "bytes", "string");

  /** With a namespace, so that a reference means the same type wherever it stands. */
  private static final Pattern FULL_NAME = Pattern.compile("\\w+\\.[\\w.]*\\w");

  /**
   * What a type costs a reader at most.
   *
   * @param excess the values in one instance minus those that its bytes pay for
   */
  private record Cost(int types, int depth, int excess) {}

  private static final Cost NO_BYTES = new Cost(1, 1, 1);
  private static final Cost SOME_BYTES = new Cost(1, 1, 1 - MAX_VALUES_PER_BYTE);

  /** A type is entered after its definition ends, which rules out recursion. */
  private final Map<String, Cost> named = new HashMap<>();

  private WriterSchema() {}

  /**
   * @throws UnreadableRecordException if the text is not a schema or exceeds a limit
   */
  static Schema parse(byte[] text) {
    require(text.length <= MAX_BYTES, "has more than " + MAX_BYTES + " bytes");
    try {
      JsonNode tree = JSON.readTree(new String(text, StandardCharsets.UTF_8));
      new WriterSchema().cost(tree, 1);
      return SchemaStore.parse(tree.toString());
    } catch (UnreadableRecordException e) {
      throw e;
    } catch (JsonProcessingException | RuntimeException e) {
      throw new UnreadableRecordException("the writer's schema is not a valid Avro schema");
    }
  }

  private Cost cost(JsonNode type, int level) {
    requireDepth(level);
    if (type.isTextual()) {
      return reference(type.asText());
    }
    if (type.isArray()) {
      return union(type, level);
    }
    return switch (type.path("type").asText()) {
      case "array" -> collection(cost(attribute(type, 2, "items"), level + 1), 0);
      case "map" -> collection(cost(attribute(type, 2, "values"), level + 1), SOME_BYTES.excess);
      case "record" -> define(type, record(attribute(type, 3, "fields"), level));
      case "enum" -> define(type, attribute(type, 3, "symbols").isArray() ? SOME_BYTES : NO_BYTES);
      case "fixed" -> define(type, attribute(type, 3, "size").asInt() > 0 ? SOME_BYTES : NO_BYTES);
      default -> throw refused("is not in parsing canonical form");
    };
  }

  private Cost reference(String name) {
    if (name.equals("null")) {
      return NO_BYTES;
    }
    Cost cost = PRIMITIVES.contains(name) ? SOME_BYTES : named.get(name);
    require(cost != null, "is recursive or uses an undefined type");
    return cost;
  }

  private Cost union(JsonNode branches, int level) {
    Cost worst = new Cost(0, 0, SOME_BYTES.excess);
    for (JsonNode branch : branches) {
      Cost next = cost(branch, level + 1);
      worst = plus(worst, next, Math.max(worst.excess, next.excess));
    }
    return around(worst, SOME_BYTES.excess + worst.excess);
  }

  private Cost record(JsonNode fields, int level) {
    Cost sum = new Cost(0, 0, 0);
    for (JsonNode field : fields) {
      Cost next = cost(attribute(field, 2, "type"), level + 1);
      sum = plus(sum, next, sum.excess + next.excess);
    }
    return around(sum, NO_BYTES.excess + sum.excess);
  }

  private static Cost collection(Cost item, int keyExcess) {
    require(
        item.excess + keyExcess <= 0,
        "has items with more than " + MAX_VALUES_PER_BYTE + " values per byte");
    return around(item, SOME_BYTES.excess);
  }

  private Cost define(JsonNode type, Cost cost) {
    String name = type.path("name").asText();
    require(
        FULL_NAME.matcher(name).matches() && named.put(name, cost) == null,
        "has a type without a unique full name");
    return cost;
  }

  private static Cost plus(Cost first, Cost second, int excess) {
    return limited(first.types + second.types, Math.max(first.depth, second.depth), excess);
  }

  private static Cost around(Cost inner, int excess) {
    return limited(inner.types + 1, inner.depth + 1, excess);
  }

  private static Cost limited(int types, int depth, int excess) {
    require(types <= MAX_TYPES, "has more than " + MAX_TYPES + " types");
    requireDepth(depth);
    return new Cost(types, depth, excess);
  }

  private static void requireDepth(int depth) {
    require(depth <= MAX_DEPTH, "is nested more than " + MAX_DEPTH + " levels deep");
  }

  /** Further attributes, such as logical types and Java classes, would change how Avro reads. */
  private static JsonNode attribute(JsonNode object, int attributes, String name) {
    require(object.size() == attributes && object.has(name), "is not in parsing canonical form");
    return object.get(name);
  }

  private static void require(boolean holds, String problem) {
    if (!holds) {
      throw refused(problem);
    }
  }

  private static UnreadableRecordException refused(String problem) {
    return new UnreadableRecordException("the writer's schema " + problem);
  }
}
