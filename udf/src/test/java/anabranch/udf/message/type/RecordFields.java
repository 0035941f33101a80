// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.protocol.Bytes;
import java.lang.reflect.Array;
import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Lists the leaves of a record as {@code path=value}, to compare it across releases. */
final class RecordFields {

  private RecordFields() {}

  static List<String> of(Object value) throws ReflectiveOperationException {
    List<String> leaves = new ArrayList<>();
    add("", value, leaves);
    return leaves;
  }

  private static void add(String path, Object value, List<String> leaves)
      throws ReflectiveOperationException {
    if (value instanceof Record) {
      for (RecordComponent component : value.getClass().getRecordComponents()) {
        String name =
            "%s/%s.%s".formatted(path, value.getClass().getSimpleName(), component.getName());
        Object part = component.getAccessor().invoke(value);
        boolean boxed = part instanceof Number && !component.getType().isPrimitive();
        add(name, boxed ? "boxed " + part : part, leaves);
      }
      if (value.getClass().getRecordComponents().length == 0) {
        leaves.add(path + "=" + value);
      }
    } else if (value instanceof List<?> list) {
      add(path, list.toArray(), leaves);
    } else if (value instanceof Map<?, ?> map) {
      leaves.add(path + "=" + new TreeMap<>(map));
    } else if (value != null && value.getClass().isArray()) {
      leaves.add(path + ".length=" + Array.getLength(value));
      for (int i = 0; i < Array.getLength(value); i++) {
        add(path + "[" + i + "]", Array.get(value, i), leaves);
      }
    } else {
      leaves.add(path + "=" + (value instanceof Bytes bytes ? bytes.toHex() : value));
    }
  }
}
