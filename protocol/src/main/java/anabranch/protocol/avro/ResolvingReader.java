// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.Schema.Field;
import org.apache.avro.Schema.Type;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;

/**
 * Reads data of a writer's schema as generic data of a reader's schema, following "Schema
 * Resolution" in the Avro specification.
 *
 * <p>Avro's own resolver is not safe here. It matches an unknown union branch by structure, so it
 * would read a new index code as {@code Dense}, and it caches a grammar for every schema it sees.
 */
final class ResolvingReader {

  /** Each number type can be promoted to those after it. */
  private static final List<Type> NUMBERS = List.of(Type.INT, Type.LONG, Type.FLOAT, Type.DOUBLE);

  private static final List<Type> BYTE_STRINGS = List.of(Type.BYTES, Type.STRING);
  private static final int MAX_NAME_IN_MESSAGE = 80;

  private final BoundedDecoder in;
  private final boolean skipsItems;

  ResolvingReader(BoundedDecoder in) {
    this(in, false);
  }

  /**
   * @param skipsItems whether to read every array and map as empty
   */
  ResolvingReader(BoundedDecoder in, boolean skipsItems) {
    this.in = in;
    this.skipsItems = skipsItems;
  }

  /**
   * @throws UnreadableRecordException if the reader's schema cannot represent the data
   */
  Object read(Schema writer, Schema reader) throws IOException {
    if (writer.isUnion()) {
      return read(choose(writer.getTypes(), in.readIndex()), reader);
    }
    Schema target = match(writer, reader);
    if (skipsItems && (target.getType() == Type.ARRAY || target.getType() == Type.MAP)) {
      GenericDatumReader.skip(writer, in);
      return target.getType() == Type.ARRAY ? List.of() : Map.of();
    }
    return switch (target.getType()) {
      case RECORD -> record(writer, target);
      case ENUM -> symbol(choose(writer.getEnumSymbols(), in.readEnum()), target);
      case ARRAY -> list(writer.getElementType(), target.getElementType());
      case MAP -> map(writer.getValueType(), target.getValueType());
      case STRING -> in.readString();
      case BYTES -> in.readBytes(null);
      case BOOLEAN -> in.readBoolean();
      case INT -> in.readInt();
      case LONG -> number(writer).longValue();
      case FLOAT -> number(writer).floatValue();
      case DOUBLE -> number(writer).doubleValue();
      case NULL -> null;
      default -> throw new IllegalStateException("no record has a field of type " + target);
    };
  }

  private static Schema match(Schema writer, Schema reader) {
    List<Schema> branches = reader.isUnion() ? reader.getTypes() : List.of(reader);
    for (Schema branch : branches) {
      if (branch.getType() == writer.getType() && branch.getName().equals(writer.getName())) {
        return branch;
      }
    }
    for (Schema branch : branches) {
      if (isPromotable(writer.getType(), branch.getType())) {
        return branch;
      }
    }
    throw new UnreadableRecordException(
        "found %s where this release expects %s"
            .formatted(
                shortened(writer.getName()),
                String.join(" or ", branches.stream().map(Schema::getName).toList())));
  }

  private static boolean isPromotable(Type from, Type to) {
    return NUMBERS.contains(from) && NUMBERS.indexOf(from) < NUMBERS.indexOf(to)
        || BYTE_STRINGS.contains(from) && BYTE_STRINGS.contains(to);
  }

  private Object record(Schema writer, Schema reader) throws IOException {
    GenericData.Record record = new GenericData.Record(reader);
    for (Field written : writer.getFields()) {
      Field field = reader.getField(written.name());
      if (field == null) {
        GenericDatumReader.skip(written.schema(), in);
      } else {
        record.put(field.pos(), read(written.schema(), field.schema()));
      }
    }
    for (Field field : reader.getFields()) {
      if (writer.getField(field.name()) == null) {
        if (!field.hasDefaultValue()) {
          throw new UnreadableRecordException(
              "the field %s.%s is missing".formatted(reader.getName(), field.name()));
        }
        record.put(field.pos(), GenericData.get().getDefaultValue(field));
      }
    }
    return record;
  }

  /** The enums' default, UNKNOWN, is not applied: no reader can act on it. */
  private static Object symbol(String symbol, Schema reader) {
    if (!reader.hasEnumSymbol(symbol)) {
      throw new UnreadableRecordException(
          "this release has no %s %s".formatted(reader.getName(), shortened(symbol)));
    }
    return new GenericData.EnumSymbol(reader, symbol);
  }

  private List<Object> list(Schema writer, Schema reader) throws IOException {
    List<Object> items = new ArrayList<>();
    for (long count = in.readArrayStart(); count > 0; count = in.arrayNext()) {
      for (long i = 0; i < count; i++) {
        items.add(read(writer, reader));
      }
    }
    return items;
  }

  private Map<String, Object> map(Schema writer, Schema reader) throws IOException {
    Map<String, Object> entries = new LinkedHashMap<>();
    for (long count = in.readMapStart(); count > 0; count = in.mapNext()) {
      for (long i = 0; i < count; i++) {
        entries.put(in.readString(), read(writer, reader));
      }
    }
    return entries;
  }

  private Number number(Schema writer) {
    return switch (writer.getType()) {
      case INT -> in.readInt();
      case LONG -> in.readLong();
      case FLOAT -> in.readFloat();
      default -> in.readDouble();
    };
  }

  private <T> T choose(List<T> options, int index) {
    if (index < 0 || index >= options.size()) {
      throw new UnreadableRecordException(
          "index %d before byte %d is not one of %d"
              .formatted(index, in.position(), options.size()));
    }
    return options.get(index);
  }

  private static String shortened(String name) {
    return name.substring(0, Math.min(name.length(), MAX_NAME_IN_MESSAGE));
  }
}
