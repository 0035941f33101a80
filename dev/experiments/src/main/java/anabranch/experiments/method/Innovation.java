// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import anabranch.client.train.TrainingResult;
import anabranch.experiments.Advice;
import anabranch.experiments.Cell;
import anabranch.experiments.ConfiguredMethods;
import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.Cost;
import anabranch.experiments.CurvePlot;
import anabranch.experiments.Experiment;
import anabranch.experiments.Figures;
import anabranch.experiments.FleetWorkload;
import anabranch.experiments.Hyperparameters;
import anabranch.experiments.Page;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.experiments.Workload;
import anabranch.testbed.federation.CompletedRound;
import anabranch.testbed.federation.ExecutionMode;
import anabranch.training.data.Dataset;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelChoice;
import anabranch.training.torch.TorchEvaluator;
import anabranch.training.torch.TorchTrainer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.apache.commons.math3.stat.regression.SimpleRegression;

/** Methods that send less, or correct their gradients, by what they remember. */
public final class Innovation extends Experiment<ConfiguredSettings> {

  /**
   * @param share of the table's rounds
   * @param learningRate 0 where it is tuned
   * @param decay λ of λ/2·‖w‖² in the loss of a softmax regression with full gradients; 0 for the
   *     network {@code mlp}
   * @param methods the first is what the others are compared with
   */
  private record Scenario(
      String name,
      String partition,
      double share,
      double learningRate,
      double decay,
      int seeds,
      ConfiguredMethods methods) {}

  private static final int CLIENTS = 10;
  private static final int FLIPPED = 3;

  /** Of the images, where gradients are full: 200 a client. */
  private static final double CONVEX_SHARE = 1 / 6.0;

  private static final String METHOD = "training.method=";
  private static final String ONE = "training.steps=1";
  private static final String UNCLIPPED = "aggregation.clipping=none";
  private static final String TOP_K = "encoding.preset=top-k(0.25, f16)";
  private static final String FED_BACK = "encoding.error-feedback=true";
  private static final String SIGNS = METHOD + "sign-sgd(0.0005)";
  private static final String SIGNUM = METHOD + "sign-sgd(0.0005, 0.9)";
  private static final String FEDCOM = "fedcom";
  private static final String GATE = "fedcomgate";
  private static final String LOSS = "loss";
  private static final String UPLOADS = "uploads";
  private static final String ALARMS = "alarms";
  private static final String LOG_STEP = "logStep";
  private static final String SLOPE = "slope";

  private static final List<Scenario> SCENARIOS =
      List.of(
          new Scenario(
              "drift",
              "shard(2)",
              0.05,
              0,
              0,
              5,
              new ConfiguredMethods()
                  .with(FEDCOM, METHOD + FEDCOM)
                  .with(GATE, METHOD + GATE)
                  .with("fedcom-top-k", METHOD + FEDCOM, TOP_K)
                  .with("fedcomgate-top-k", METHOD + GATE, TOP_K, "encoding.error-feedback=false")
                  .with("scaffold", METHOD + "scaffold")
                  .with("fedavg", "training.steps=20")),
          new Scenario(
              "drift-of-half",
              "shard(2)",
              0.1,
              0.02,
              0,
              3,
              new ConfiguredMethods()
                  .with("fedavg", "training.steps=20", "cohort.size=5")
                  .with("scaffold-half", METHOD + "scaffold(0.5)", "cohort.size=5")),
          new Scenario(
              "convex",
              "iid",
              0.8,
              0.005,
              0.01,
              1,
              new ConfiguredMethods()
                  .with("descent", ONE, UNCLIPPED)
                  .with("lag", METHOD + "lag")
                  .with("laq-8", METHOD + "laq(8)")
                  .with("laq-4", METHOD + "laq(4)")
                  .with("laq-3", METHOD + "laq(3)")
                  .with("laq-2", METHOD + "laq(2)")
                  .with("fedcomgate-convex", METHOD + GATE, ONE)),
          new Scenario(
              "strongly-convex",
              "iid",
              0.8,
              0.005,
              1,
              1,
              new ConfiguredMethods()
                  .with("descent", ONE, UNCLIPPED)
                  .with("magnusson-4", METHOD + "magnusson(4, 0.995)")
                  .with("magnusson-2", METHOD + "magnusson(2, 0.995)")),
          new Scenario(
              "signs",
              "iid",
              1,
              0.1,
              0,
              2,
              new ConfiguredMethods()
                  .with("sgd", ONE)
                  .with("sign-sgd", SIGNS)
                  .with("signum", SIGNUM)
                  .with("sign-sgd-feedback", SIGNS, FED_BACK)
                  .with("signum-feedback", SIGNUM, FED_BACK)
                  .with("sign-sgd-flipped", SIGNS)));

  public Innovation() {
    super(
        "innovation",
        "Stateful client algorithms",
        "Compare gradient tracking, lazy uploads, adaptive quantization and signSGD."
            + " Takes half an hour.",
        ConfiguredSettings.class,
        new Scale(1000, Scale.SHIPPED_SAMPLES),
        new Scale(400, Scale.SHIPPED_SAMPLES),
        new Hyperparameters.Grid(
            List.of(0.01, 0.02, 0.05), List.of(1.0), new Hyperparameters(0.02, 1)));
  }

  private static Scenario scenario(String name) {
    return SCENARIOS.stream()
        .filter(each -> each.name().equals(name))
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("there is no scenario " + name));
  }

  @Override
  public List<Cell> cells() {
    return Cell.CLAIM_SEEDS.stream()
        .flatMap(seed ->
            SCENARIOS.stream()
                .filter(each -> seed <= each.seeds())
                .flatMap(each ->
                    each.methods().names().stream()
                        .map(method -> new Cell(method, each.name(), seed))))
        .toList();
  }

  @Override
  public List<Cell> quickCells() {
    return cells().subList(0, 2);
  }

  @Override
  public String tunedAs(String method) {
    return method.startsWith(GATE) || method.equals("scaffold") ? GATE : FEDCOM;
  }

  @Override
  public ConfiguredSettings settings(
      Cell cell, Hyperparameters knobs, Scale scale, ExecutionMode where) {
    Scenario scenario = scenario(cell.scenario());
    List<String> keys =
        new ArrayList<>(
            List.of(
                "cohort.size=" + CLIENTS,
                "cohort.min-available=" + CLIENTS,
                "training.batch-size=" + (scenario.decay() > 0 ? 1000 : 20)));
    keys.addAll(scenario.methods().keys(cell.method()));
    return new ConfiguredSettings(
        cell.method(),
        keys,
        cell.scenario(),
        cell.seed(),
        (int) Math.ceil(scenario.share() * scale.rounds()),
        scenario.learningRate() > 0 ? scenario.learningRate() : knobs.learningRate(),
        where);
  }

  @Override
  public Workload workload(ConfiguredSettings settings, FederatedDataset data) {
    Scenario scenario = scenario(settings.scenario());
    double decay = scenario.decay();
    ValidationSplit part =
        ValidationSplit.of(
            data, decay > 0 ? CONVEX_SHARE : settings.cell().tunes() ? 0.5 : 1, settings.seed());
    TorchTrainer torch = new TorchTrainer();
    List<FleetClient> clients = new ArrayList<>();
    for (LocalData share : part.shares(scenario.partition(), CLIENTS, settings.seed())) {
      boolean flips = settings.method().endsWith("flipped") && clients.size() < FLIPPED;
      clients.add(
          ChangedTrainer.client(
              share,
              task -> {
                TrainingResult trained =
                    torch.train(
                        decay > 0
                            ? task.drawnTo(
                                block -> new float[task.weights().get(block).length], decay)
                            : task,
                        share);
                if (flips) {
                  trained
                      .blocks()
                      .forEach((block, after) ->
                          task.parameters(block)
                              .forEach(
                                  i -> after[i] = 2 * task.weights().get(block)[i] - after[i]));
                }
                return trained;
              }));
    }
    return new FleetWorkload(
        ModelChoice.of(data, "mlp", decay > 0 ? Map.of("hidden", "") : Map.of()),
        clients,
        settings.cell().tunes() ? part.measured() : data.test(),
        settings.configuration()) {
      private double uploads;
      private double alarms;

      @Override
      public Map<String, Double> observe(CompletedRound round, boolean measured) {
        uploads +=
            round.report().contributions().stream().filter(each -> each.payloadBytes() > 0).count();
        alarms += round.report().note().contains("clients are") ? 1 : 0;
        return !measured || decay == 0
            ? Map.of()
            : Map.of(
                UPLOADS,
                uploads,
                ALARMS,
                alarms,
                LOSS,
                loss(round, part.trained(), decay),
                LOG_STEP,
                Math.log10(round.report().deltaNorm()));
      }

      @Override
      public Map<String, Double> figures(List<Run.Point> points) {
        return decay == 0 ? Map.of() : withSlope(points);
      }
    };
  }

  private static double loss(CompletedRound round, Dataset trained, double decay) {
    float[] weights = round.weights().get(0);
    return new TorchEvaluator().evaluate(round.manifest(), round.weights(), trained).loss()
        + decay
            / 2
            * IntStream.range(0, weights.length).mapToDouble(i -> weights[i] * weights[i]).sum();
  }

  /** The last figures, and how the steps have shrunk in the second half. */
  private static Map<String, Double> withSlope(List<Run.Point> points) {
    SimpleRegression line = new SimpleRegression();
    points.stream()
        .skip(points.size() / 2)
        .forEach(point -> line.addData(point.round(), point.figures().get(LOG_STEP)));
    Map<String, Double> figures = new HashMap<>(points.get(points.size() - 1).figures());
    figures.put(SLOPE, 1000 * line.getSlope());
    return figures;
  }

  @Override
  public List<String> columns() {
    return List.of(
        "method", "scenario", "seed", "accuracy", "uplinkBytes", LOSS, UPLOADS, ALARMS, SLOPE);
  }

  @Override
  public void lead(Page page, Runs<ConfiguredSettings> runs) {
    page.line(
        """
        [Methods](../../../docs/methods.md) that correct their gradients, or send less, by keeping state at the sites.
        """);
  }

  @Override
  public Map<String, CurvePlot> plots(Runs<ConfiguredSettings> runs) {
    Map<String, CurvePlot> plots = new TreeMap<>();
    for (String name : runs.scenarios()) {
      CurvePlot steps = new CurvePlot("Server step, " + name, "round", "log₁₀ of the step norm");
      for (String method : scenario(name).decay() > 0 ? runs.methods(name) : List.<String>of()) {
        List<Run.Point> points = runs.of(method, name).firstEntry().getValue().points();
        steps.add(
            method,
            points.stream().mapToDouble(Run.Point::round).toArray(),
            points.stream().mapToDouble(point -> point.figures().get(LOG_STEP)).toArray());
      }
      plots.put(
          name,
          scenario(name).decay() > 0 ? steps : runs.plot(Cost.ROUNDS, runs.methods(name), name));
    }
    return plots;
  }

  @Override
  public Advice advice(Runs<ConfiguredSettings> runs) {
    var convex = new Figures<>(runs, "convex");
    var strong = new Figures<>(runs, "strongly-convex");
    return new Advice()
        .claim(
            "Sun et al. 2020",
            "LAQ matches gradient descent with few uploads",
            "Loss %.3f after %.0f uploads, compared with %.3f after %,.0f",
            convex.mean("laq-4", LOSS),
            convex.mean("laq-4", UPLOADS),
            convex.mean("descent", LOSS),
            convex.mean("descent", UPLOADS))
        .claim(
            "Magnússon et al. 2020",
            "A few bits preserve linear convergence",
            "%.0f%% of the slope with 4 bits",
            100 * strong.mean("magnusson-4", SLOPE) / strong.mean("descent", SLOPE))
        .claim(
            "Bernstein et al. 2018",
            "Majority vote tolerates a Byzantine minority",
            "%+.1f points if %.0f of %.0f sites flip their signs",
            new Figures<>(runs, "signs").difference("sign-sgd-flipped", "sign-sgd"),
            FLIPPED,
            CLIENTS);
  }

  @Override
  public void write(Page page, Runs<ConfiguredSettings> runs, Map<String, CurvePlot> plots) {
    SCENARIOS.forEach(scenario -> table(page, runs, scenario));
    page.line("## Curves\n");
    page.images(plots);
    page.line(
        """

        ## Setup

        ```
        ./anabranch experiment innovation --tune
        ./anabranch experiment innovation
        ```

        Ten sites train on Fashion-MNIST, and runs are [paired by seed](../README.md#how-methods-are-compared). Only the learning rates of `drift` were tuned.
        In `drift-of-half`, five sites take part in each round. `-top-k` rows send a quarter of the values, and `-feedback` rows use error feedback.
        The convex problems are softmax regressions (7,850 parameters) with full gradients over
        200 images per site. *Slope* is the change in log₁₀ of the step norm per 1,000 rounds.
        """);
    runs.tellDivergences(page);
    runs.tellTwins(page);
  }

  private static void table(Page page, Runs<ConfiguredSettings> runs, Scenario scenario) {
    String name = scenario.name();
    if (runs.methods(name).isEmpty()) {
      return;
    }
    boolean convex = scenario.decay() > 0;
    String first = scenario.methods().names().get(0);
    page.line(
        "## `%s`\n\nSplit `%s`, %.0f rounds%s.\n",
        name,
        scenario.partition(),
        Math.ceil(scenario.share() * runs.scale().rounds()),
        convex ? ", weight decay %s, one seed".formatted(scenario.decay()) : "");
    if (convex) {
      page.header("Method", "Accuracy", "Upload (MB)", "Loss", "Slope");
    } else {
      page.header("Method", "Seeds", "Accuracy", "Versus " + first, "Upload (MB)");
    }
    for (String method : runs.methods(name)) {
      var row = runs.of(method, name);
      if (convex) {
        Run<ConfiguredSettings> run = row.firstEntry().getValue();
        page.line(
            "| %s | %.2f | %.2f | %.3f | %.2f |",
            method,
            run.accuracy(),
            run.uplinkBytes() / Page.MEGABYTE,
            run.figure(LOSS),
            run.figure(SLOPE));
      } else {
        page.line(
            "| %s | %d | %.2f | %s | %.2f |",
            method,
            row.size(),
            Runs.mean(row.values(), Run::accuracy),
            method.equals(first)
                ? Page.NOTHING
                : Page.bounded(runs.differences(method, first, name)),
            Runs.mean(row.values(), Run::uplinkBytes) / Page.MEGABYTE);
      }
    }
    page.space();
  }
}
