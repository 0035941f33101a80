// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import java.lang.reflect.Field;
import java.util.Collection;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** Counts the entries that are visited, so that a test can bound work without a clock. */
final class CountingMap<K, V> extends TreeMap<K, V> {

  private long visits;

  private CountingMap(TreeMap<K, V> entries) {
    super(entries);
  }

  /** Takes the place of a private map. */
  static CountingMap<?, ?> replacing(Object owner, String name) {
    try {
      Field field = owner.getClass().getDeclaredField(name);
      field.setAccessible(true);
      CountingMap<?, ?> counting = new CountingMap<>((TreeMap<?, ?>) field.get(owner));
      field.set(owner, counting);
      return counting;
    } catch (ReflectiveOperationException e) {
      throw new AssertionError(e);
    }
  }

  /** A lookup counts once, and a view counts as a walk through all entries. */
  long visits() {
    return visits;
  }

  @Override
  public V get(Object key) {
    visits++;
    return super.get(key);
  }

  @Override
  public boolean containsKey(Object key) {
    visits++;
    return super.containsKey(key);
  }

  @Override
  public Map.Entry<K, V> floorEntry(K key) {
    visits++;
    return super.floorEntry(key);
  }

  @Override
  public Set<K> keySet() {
    visits += size();
    return super.keySet();
  }

  @Override
  public Collection<V> values() {
    visits += size();
    return super.values();
  }

  @Override
  public Set<Map.Entry<K, V>> entrySet() {
    visits += size();
    return super.entrySet();
  }
}
