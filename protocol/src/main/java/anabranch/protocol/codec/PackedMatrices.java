// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;

/** Writes and reads the approximations of a segment's tensors, before compression. */
final class PackedMatrices {

  private static final int HEADER_BYTES = 15;

  private PackedMatrices() {}

  static List<byte[]> write(List<Approximation> matrices) {
    int size =
        matrices.stream().mapToInt(m -> HEADER_BYTES + Integer.BYTES * m.terms().size()).sum();
    ByteBuffer head = ByteBuffer.allocate(size).order(ByteOrder.LITTLE_ENDIAN);
    for (Approximation matrix : matrices) {
      head.putInt(matrix.rows()).putInt(matrix.columns()).putShort((short) matrix.exponent());
      head.put((byte) matrix.terms().size()).putInt(matrix.step());
      matrix.terms().forEach(term -> head.putInt(term.scale()));
    }
    List<byte[]> sections = new ArrayList<>(List.of(head.array()));
    sections.addAll(PackedIntegers.write(factors(matrices)));
    sections.addAll(PackedIntegers.write(grids(matrices)));
    return sections;
  }

  /** Decodes {@code count} values. The limit on ranks keeps the factors within as many numbers. */
  static void read(ByteBuffer content, int count, float[] values) throws MalformedUpdateException {
    List<Approximation> matrices = new ArrayList<>();
    try {
      int left = count;
      while (left > 0) {
        Approximation matrix = header(content, left);
        matrices.add(matrix);
        left -= matrix.rows() * matrix.columns();
      }
      PackedIntegers.read(content, factors(matrices), Approximation.MAX_FACTOR);
      PackedIntegers.read(content, grids(matrices), Approximation.MAX_INTEGER);
    } catch (BufferUnderflowException e) {
      throw new MalformedUpdateException(Reason.LENGTH, "packed values end too early");
    }
    if (content.hasRemaining()) {
      throw new MalformedUpdateException(Reason.LENGTH, "packed values have trailing bytes");
    }
    int offset = 0;
    for (Approximation matrix : matrices) {
      matrix.values(values, offset);
      offset += matrix.rows() * matrix.columns();
    }
  }

  private static Approximation header(ByteBuffer content, int room)
      throws MalformedUpdateException {
    int rows = content.getInt();
    int columns = content.getInt();
    int exponent = content.getShort();
    int rank = content.get() & 0xff;
    int step = content.getInt();
    if (Math.min(rows, columns) < 1
        || (long) rows * columns > room
        || exponent < Approximation.MIN_EXPONENT
        || exponent > Float.MAX_EXPONENT
        || rank > Approximation.maxRank(rows, columns)
        || step < 0
        || step > Approximation.MAX_INTEGER) {
      throw new MalformedUpdateException(
          Reason.PARAMETER,
          "a packed matrix of %d x %d with exponent %d, rank %d and step %d"
              .formatted(rows, columns, exponent, rank, step));
    }
    List<Approximation.Term> terms = new ArrayList<>();
    for (int i = 0; i < rank; i++) {
      terms.add(new Approximation.Term(content.getInt(), new double[rows], new double[columns]));
    }
    for (Approximation.Term term : terms) {
      PackedIntegers.requireWithin(Integer.toUnsignedLong(term.scale()), Approximation.MAX_INTEGER);
    }
    return new Approximation(
        rows, columns, exponent, terms, step, new double[step == 0 ? 0 : rows * columns]);
  }

  private static List<double[]> factors(List<Approximation> matrices) {
    List<double[]> runs = new ArrayList<>();
    for (Approximation matrix : matrices) {
      matrix.terms().forEach(term -> runs.add(term.left()));
      matrix.terms().forEach(term -> runs.add(term.right()));
    }
    return runs;
  }

  private static List<double[]> grids(List<Approximation> matrices) {
    return matrices.stream().map(Approximation::grid).toList();
  }
}
