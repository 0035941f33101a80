// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Everything that one setting needs and rules out, including the defaults of its interface. */
public record Declaration(Set<Capability> needs, Set<Capability> rulesOut) {

  /** Can be combined with everything. */
  public static final Declaration NONE = new Declaration(Set.of(), Set.of());

  public Declaration {
    needs = Set.copyOf(needs);
    rulesOut = Set.copyOf(rulesOut);
  }

  /** What an implementation declares itself. */
  public static Declaration of(DeclaresCapabilities choice) {
    return new Declaration(choice.needs(), choice.rulesOut());
  }

  public Declaration needing(Capability... more) {
    return new Declaration(union(needs, more), rulesOut);
  }

  public Declaration needingIf(boolean condition, Capability... more) {
    return condition ? needing(more) : this;
  }

  public Declaration rulingOut(Capability... more) {
    return new Declaration(needs, union(rulesOut, more));
  }

  public Declaration rulingOutIf(boolean condition, Capability... more) {
    return condition ? rulingOut(more) : this;
  }

  /** The capabilities that this needs and the other rules out, in the order of the enum. */
  public List<Capability> unmetWith(Declaration other) {
    return needs.stream().filter(other.rulesOut::contains).sorted().toList();
  }

  public boolean conflictsWith(Declaration other) {
    return !unmetWith(other).isEmpty() || !other.unmetWith(this).isEmpty();
  }

  private static Set<Capability> union(Set<Capability> set, Capability... more) {
    return Stream.concat(set.stream(), Arrays.stream(more)).collect(Collectors.toSet());
  }
}
