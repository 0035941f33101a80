// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import javax.xml.parsers.DocumentBuilderFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import org.w3c.dom.NodeList;

/**
 * Keeps {@code docs/modules.svg} as the build has it: every module below those that it needs. With
 * {@code -Ddocs.write=true} it draws it anew.
 */
@Tag("manual")
class ModulesPictureTest {

  private static final Path PICTURE = Repository.ROOT.resolve("docs/modules.svg");
  private static final int WIDTH = 900;
  private static final int BOX_WIDTH = 124;
  private static final int BOX_HEIGHT = 36;
  private static final int ROW = 92;

  /** Between the middles of neighbours. */
  private static final double GAP = 230;

  /** The modules that each needs at run time, in the order of the build. */
  private final Map<String, List<String>> needs = new LinkedHashMap<>();

  @Test
  void pictureShowsTheModulesAndWhatTheyNeed() throws Exception {
    for (String module : texts(pom("."), "module")) {
      needs.put(Path.of(module).getFileName().toString(), dependencies(pom(module)));
    }
    String drawn = draw();

    if (Boolean.getBoolean("docs.write")) {
      Files.writeString(PICTURE, drawn);
    }
    assertThat(Files.readString(PICTURE))
        .as(
            "run mvn test -pl dev/cluster-test -am -Dtest=ModulesPictureTest -Ddocs.write=true"
                + " -Dsurefire.failIfNoSpecifiedTests=false")
        .isEqualTo(drawn);
  }

  @Test
  void nothingOutsideDevDependsOnDev() throws Exception {
    List<String> modules = texts(pom("."), "module");
    List<String> dev =
        modules.stream().filter(m -> m.startsWith("dev/")).map(m -> m.substring(4)).toList();
    for (String module : modules) {
      if (!module.startsWith("dev/")) {
        assertThat(texts(pom(module), "artifactId")).as(module).doesNotContainAnyElementsOf(dev);
      }
    }
  }

  private static Document pom(String module) throws Exception {
    Path file = Repository.ROOT.resolve(module).resolve("pom.xml");
    return DocumentBuilderFactory.newInstance().newDocumentBuilder().parse(file.toFile());
  }

  private static List<String> texts(Node under, String name) {
    NodeList found =
        under instanceof Document document
            ? document.getElementsByTagName(name)
            : ((Element) under).getElementsByTagName(name);
    return IntStream.range(0, found.getLength())
        .mapToObj(i -> found.item(i).getTextContent().strip())
        .toList();
  }

  private static List<String> dependencies(Document pom) {
    List<String> modules = new ArrayList<>();
    NodeList all = pom.getElementsByTagName("dependency");
    for (int i = 0; i < all.getLength(); i++) {
      Node dependency = all.item(i);
      if (texts(dependency, "groupId").contains("anabranch")
          && !texts(dependency, "scope").contains("test")) {
        modules.addAll(texts(dependency, "artifactId"));
      }
    }
    return modules;
  }

  /** Rows from the top: a module stands below all that it needs. */
  private int row(String module) {
    return needs.get(module).stream().mapToInt(needed -> row(needed) + 1).max().orElse(0);
  }

  /** Whether a module needs another through a third. */
  private boolean byAnother(String module, String needed) {
    return needs.get(module).stream()
        .anyMatch(third -> !third.equals(needed) && reaches(third, needed));
  }

  private boolean reaches(String module, String needed) {
    return needs.get(module).stream().anyMatch(m -> m.equals(needed) || reaches(m, needed));
  }

  /** Each below the middle of what it needs, as far as its neighbours let it. */
  private Map<String, Double> place(List<String> modules, Map<String, double[]> above) {
    Map<String, Double> wanted = new TreeMap<>();
    for (String module : modules) {
      wanted.put(
          module,
          needs.get(module).stream()
              .filter(m -> !byAnother(module, m))
              .mapToDouble(m -> above.get(m)[0])
              .average()
              .orElse(WIDTH / 2.0));
    }
    List<String> order = new ArrayList<>(modules);
    order.sort(Comparator.comparingDouble(wanted::get));
    double middle = wanted.values().stream().mapToDouble(x -> x).average().orElseThrow();
    double left = middle - GAP * (order.size() - 1) / 2;
    Map<String, Double> placed = new LinkedHashMap<>();
    for (int i = 0; i < order.size(); i++) {
      placed.put(order.get(i), left + GAP * i);
    }
    return placed;
  }

  private static double[] at(double x, int row) {
    return new double[] {x, 30 + ROW * row};
  }

  private String draw() {
    Map<Integer, List<String>> rows = new TreeMap<>();
    needs.keySet().stream()
        .filter(module -> !needs.get(module).isEmpty() || isNeeded(module))
        .forEach(module -> rows.computeIfAbsent(row(module), r -> new ArrayList<>()).add(module));
    Map<String, double[]> centres = new LinkedHashMap<>();
    rows.forEach(
        (row, modules) -> place(modules, centres).forEach((m, x) -> centres.put(m, at(x, row))));
    StringBuilder svg = new StringBuilder();
    svg.append(
        """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif">
        <title>Modules: each points to those that it needs, and stands below them</title>
        <defs><marker id="head" markerWidth="8" markerHeight="8" refX="7" refY="4" orient="auto">\
        <path d="M0,0L8,4L0,8z" fill="#789"/></marker></defs>
        <rect width="100%%" height="100%%" fill="#fff"/>
        """
            .formatted(WIDTH, 60 + ROW * (rows.size() - 1)));
    centres.forEach((module, from) -> {
      for (String needed : needs.get(module)) {
        if (!byAnother(module, needed)) {
          double[] to = centres.get(needed);
          svg.append(
              String.format(
                  Locale.ROOT,
                  "<path d=\"M%.0f,%.0fL%.0f,%.0f\" stroke=\"#789\" marker-end=\"url(#head)\"/>\n",
                  from[0],
                  from[1] - BOX_HEIGHT / 2.0,
                  to[0],
                  to[1] + BOX_HEIGHT / 2.0));
        }
      }
    });
    centres.forEach((module, at) ->
        svg.append(
            String.format(
                Locale.ROOT,
                "<rect x=\"%.0f\" y=\"%.0f\" width=\"%d\" height=\"%d\" rx=\"6\" fill=\"#e8f0f4\""
                    + " stroke=\"#356\"/><text x=\"%.0f\" y=\"%.0f\" text-anchor=\"middle\">%s</text>\n",
                at[0] - BOX_WIDTH / 2.0,
                at[1] - BOX_HEIGHT / 2.0,
                BOX_WIDTH,
                BOX_HEIGHT,
                at[0],
                at[1] + 5,
                module)));
    return svg.append("</svg>\n").toString();
  }

  private boolean isNeeded(String module) {
    return needs.values().stream().anyMatch(modules -> modules.contains(module));
  }
}
