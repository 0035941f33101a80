// SPDX-License-Identifier: Apache-2.0
package anabranch.client.legacy;

import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;

/** What a migration carried over and what it did not, for the user. */
public final class MigrationReport {
  private final List<String> carried = new ArrayList<>();
  private final List<String> omitted = new ArrayList<>();
  private final List<String> next = new ArrayList<>();

  /** Records a part that was carried over. */
  public void carried(String part) {
    carried.add(part);
  }

  /** Records a part that was not carried over, and what the user can do about it. */
  public void omitted(String part, String remedy) {
    omitted.add(part + ". " + remedy + ".");
  }

  /** Records something that the user has to do next. */
  public void next(String step) {
    next.add(step);
  }

  /** Prints the sections that are not empty. */
  public void print(PrintWriter out) {
    print("Carried over:", carried, out);
    print("Not carried over:", omitted, out);
    print("Next:", next, out);
    out.flush();
  }

  private static void print(String title, List<String> lines, PrintWriter out) {
    if (!lines.isEmpty()) {
      out.println(title);
      lines.forEach(line -> out.println("  - " + line));
    }
  }
}
