// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import anabranch.udf.state.Places;

/** A value that is read when it is first needed and written back if it has changed. */
final class Borrowed<T> {

  private final Places.Value<T> place;
  private T found;
  private T value;
  private boolean read;
  private boolean changed;

  Borrowed(Places.Value<T> place) {
    this.place = place;
  }

  T get() {
    if (!read) {
      read = true;
      found = place.get();
      value = found;
    }
    return value;
  }

  void set(T next) {
    // On RocksDB to forget is to write, whether anything is there or not.
    get();
    value = next;
  }

  void changedInPlace() {
    changed = true;
  }

  void giveBack() {
    if (read && (value != found || changed && value != null)) {
      place.put(value);
    }
  }
}
