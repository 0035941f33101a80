// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.fleet;

import anabranch.protocol.Bytes;
import anabranch.udf.state.Places.Entries;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The clients' pages in a snapshot, and how much of them is written. */
final class Pages implements Entries<Integer, Bytes> {

  private final Map<Integer, Bytes> pages = new HashMap<>();
  private long written;

  @Override
  public Bytes get(Integer number) {
    return pages.get(number);
  }

  @Override
  public void put(Integer number, Bytes page) {
    pages.put(number, page);
    written += page.length();
  }

  @Override
  public void remove(Integer number) {
    pages.remove(number);
  }

  @Override
  public List<Bytes> values() {
    return List.copyOf(pages.values());
  }

  /** Bytes of all pages. */
  long bytes() {
    return pages.values().stream().mapToLong(Bytes::length).sum();
  }

  /** Bytes that were written since the last call. */
  long takeWritten() {
    long since = written;
    written = 0;
    return since;
  }
}
