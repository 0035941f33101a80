// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.cli;

import anabranch.cli.MemoryConverter;
import anabranch.cli.NetworkOptions;
import anabranch.cli.TextTable;
import anabranch.quickstart.FleetDivision;
import anabranch.training.cli.BuiltInNetworks;
import anabranch.training.memory.CutPlanner;
import anabranch.training.memory.CutPlanner.Partition;
import anabranch.training.memory.MemoryEstimate;
import anabranch.training.model.ModelDefinition;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.apache.flink.configuration.MemorySize;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch model plan}. */
@Command(
    name = "plan",
    sortOptions = false,
    description = {
      "Plan training for clients with limited memory.",
      "With several sizes, shows what each client will train. With one, finds the"
          + " fewest stages that each fit.",
      "Requirements are estimates; see docs/benchmarks/memory.md, and use './anabranch"
          + " model profile' to measure them.",
      "Exits with status 1 if nothing fits."
    })
final class ModelPlanCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private NetworkOptions network;
  @Mixin private TrainingOptions training;

  @Option(
      names = "--memory",
      paramLabel = "SIZE",
      required = true,
      split = ",",
      converter = MemoryConverter.class,
      description =
          "Training memory limit on top of the idle client, such as 200mb, or one limit per"
              + " client.")
  private List<MemorySize> memories;

  @Option(names = "--json", description = "Print the plan as a JSON object on the last line.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    if (memories.size() > 1) {
      return divide();
    }
    MemorySize memory = memories.get(0);
    CutPlanner planner = planner();
    PrintWriter out = spec.commandLine().getOut();
    Optional<Partition> found = planner.coarsest(memory.getBytes());
    Partition partition = found.orElseGet(planner::smallest);
    if (found.isEmpty()) {
      out.printf(
          "no split of %s fits into %s at batch %d: the minimum is %s MiB, with these"
              + " cuts; a smaller --batch needs less%n%n",
          partition.model().architecture(),
          memory.toHumanReadableString(),
          training.batch(),
          Mebibytes.of(partition.greatestNeed()));
    }
    print(partition, out);
    if (json) {
      out.println(new ObjectMapper().writeValueAsString(byKey(partition, found.isPresent())));
    }
    out.flush();
    return found.isPresent() ? 0 : 1;
  }

  private int divide() throws IOException {
    FleetDivision division;
    try {
      training.requireSound();
      division =
          new FleetDivision(
              training.cut(BuiltInNetworks.defineToCut(network.request())),
              training.need(),
              memories.stream().map(MemorySize::getBytes).toList());
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
    PrintWriter out = spec.commandLine().getOut();
    division.lines().forEach(out::println);
    if (json) {
      out.println(
          new ObjectMapper()
              .writeValueAsString(
                  Map.of("rows", division.rows(), "warnings", division.warnings())));
    }
    out.flush();
    return division.trainers() > 0 ? 0 : 1;
  }

  private CutPlanner planner() throws IOException {
    try {
      training.requireSound();
      ModelDefinition model = BuiltInNetworks.defineToCut(network.request());
      return new CutPlanner(model, training.need(), training.dependence());
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private void print(Partition partition, PrintWriter out) {
    String cuts = text(partition.cuts());
    out.printf(
        "%s, batch %d: %s%n%n",
        partition.model().architecture(),
        training.batch(),
        cuts.isEmpty() ? "no cuts, trained as a whole" : "cuts " + cuts);
    TextTable table = new TextTable("stage", "activations", "accounted", "expected");
    for (int i = 0; i < partition.stages().size(); i++) {
      MemoryEstimate account = partition.stages().get(i);
      table.row(
          i + 1,
          Mebibytes.of(account.activationBytes(training.batch())),
          Mebibytes.of(training.need().accounted(account)),
          Mebibytes.of(partition.needs().get(i)));
    }
    table.print(out);
    if (!cuts.isEmpty()) {
      out.printf("%n./anabranch model init ... --model-setting cuts=%s%n", cuts);
    }
    out.printf("%n# federation.yaml, as expected%n");
    out.printf(
        "cohort.required-memory: %s%n",
        partition.needs().stream().map(Mebibytes::setting).collect(Collectors.joining(",")));
  }

  private static Map<String, Object> byKey(Partition partition, boolean fits) {
    Map<String, Object> figures = new LinkedHashMap<>();
    figures.put("fits", fits);
    figures.put("cuts", partition.cuts());
    figures.put("expectedBytes", partition.needs());
    figures.put("greatestNeedBytes", partition.greatestNeed());
    return figures;
  }

  private static String text(List<Integer> cuts) {
    return cuts.stream().map(String::valueOf).collect(Collectors.joining(","));
  }
}
