// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.survey;

import anabranch.experiments.Experiment;
import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.asynchrony.Asynchrony;
import anabranch.experiments.compression.Compression;
import anabranch.experiments.method.Innovation;
import anabranch.experiments.method.Personal;
import anabranch.experiments.sampling.Sampling;
import anabranch.experiments.scalefl.Scalefl;
import java.util.List;
import java.util.function.ToDoubleFunction;

/**
 * A system in the survey's table.
 *
 * @param system its name and authors
 * @param setting the keys of {@code federation.yaml} that select it, each {@code key=value}
 * @param source the experiment and scenario that measure it
 * @param method its name in that experiment
 * @param differences from the paper
 */
record SurveyRow(
    String system, List<String> setting, Source source, String method, String differences) {

  /**
   * A scenario of an experiment.
   *
   * @param baseline the method that is FedAvg there
   * @param score the accuracy of a run, in percent
   */
  record Source(
      Experiment<?> experiment, String scenario, String baseline, ToDoubleFunction<Run<?>> score) {

    Source(Experiment<?> experiment, String scenario, String baseline) {
      this(experiment, scenario, baseline, Run::accuracy);
    }
  }

  private static final String DIRICHLET = "dirichlet(0.5)";
  private static final String SHARDS = "shard(2)";
  private static final String FEDAVG = "fedavg";
  private static final Source OWN = new Source(new Survey(), Survey.MAIN, Survey.FEDAVG);
  private static final Source PERSONAL =
      new Source(new Personal(), DIRICHLET, FEDAVG, SurveyRow::ownTests);

  static final List<SurveyRow> ALL =
      List.of(
          new SurveyRow(
              "FedAsync (Xie)",
              List.of("round.trigger=fedasync(0.3, 1, 1000)"),
              new Source(new Asynchrony(), DIRICHLET, "synchronous"),
              "fedasync",
              "Mixes in deltas; the paper's form is `encoding.reference: weights`"),
          own(
              "Encrypted asynchronous SGD (Aono)",
              Survey.AONO,
              "A symmetric LWE key. An update is an epoch, and a version has three"),
          new SurveyRow(
              "Optimal sampling (Ribero)",
              List.of("cohort.sampling=ornstein-uhlenbeck(0.3)"),
              new Source(new Sampling(), SHARDS, "everyone"),
              "ornstein-uhlenbeck",
              "Our own predictor and threshold, derived from the abstract"),
          own("Low rank (Konečný)", Survey.LOW_RANK, "All sites of a round share the factor A"),
          own("Random mask (Konečný)", Survey.RANDOM_MASK, "None known"),
          new SurveyRow(
              "Sketched updates (Konečný)",
              List.of("encoding.preset=probabilistic(2, rotated)"),
              new Source(new Compression(), SHARDS, FEDAVG),
              "probabilistic(2, rotated)",
              "Measured without subsampling"),
          new SurveyRow(
              "FedOpt (Asad)",
              Survey.METHODS.keys(Survey.FEDOPT),
              new Source(OWN.experiment(), Survey.ALL_SILOS, Survey.FEDAVG),
              Survey.FEDOPT,
              "Slices that take turns replace its sparse coding. LWE cipher; DP-SGD at ε = 8"),
          new SurveyRow(
              "FedCOMGATE (Haddadpour)",
              List.of("training.method=fedcomgate"),
              new Source(new Innovation(), "drift", FEDAVG),
              "fedcomgate",
              "Needs the same sites in every round; dense download"),
          new SurveyRow(
              "LotteryFL (Li)",
              List.of("training.method=lotteryfl"),
              PERSONAL,
              "lotteryfl",
              "Sites download the whole model"),
          own("ESMFL (Lin)", Survey.ESMFL, "Sealing replaces the enclave; dense download"),
          new SurveyRow(
              "signSGD (Bernstein)",
              List.of("training.method=sign-sgd(0.0005)"),
              new Source(new Innovation(), "signs", "sgd"),
              "sign-sgd",
              "Sites download the model, not the vote"),
          new SurveyRow(
              "Adaptive quantization (Magnússon)",
              List.of("training.method=magnusson(4, 0.995)"),
              new Source(new Innovation(), "strongly-convex", "descent"),
              "magnusson-4",
              "Fewer bits than the guarantee needs; dense download"),
          own(
              "SAFER (Beguier)",
              Survey.SAFER,
              "Unmasking servers hold the shares. Signs travel for all elements"),
          own("STC (Sattler)", Survey.STC, "One magnitude per segment; the job damps its residual"),
          new SurveyRow(
              "LAQ (Sun)",
              List.of("training.method=laq(4)"),
              new Source(new Innovation(), "convex", "descent"),
              "laq-4",
              "A change of cohort restarts with full updates"),
          new SurveyRow(
              "Personalized top-k",
              List.of("training.method=personal-residual"),
              PERSONAL,
              "personal-residual",
              "Our own design; the survey gives no algorithm"),
          own(
              "Top-k under secure aggregation",
              Survey.MASKED_TOP_K,
              "Sites vote for common positions, because a lone position would reveal its value"),
          new SurveyRow(
              "SCALEFL",
              List.of("schedule.preset=scalefl"),
              new Source(new Scalefl(), DIRICHLET, "fedavg-unlimited"),
              "scalefl",
              "A small ResNet; our own curriculum weights, doubled in these runs. FedAvg ignores the memory limits"));

  /** The mean accuracy on each client's own tests; FedAvg has only its global model. */
  private static double ownTests(Run<?> run) {
    return run.figure(run.settings().method().equals(FEDAVG) ? "common" : "personal");
  }

  private static SurveyRow own(String system, String method, String differences) {
    return new SurveyRow(system, Survey.METHODS.keys(method), OWN, method, differences);
  }

  boolean isOwn() {
    return source.experiment() == OWN.experiment();
  }

  /**
   * @param survey the runs of the survey experiment, which lead to those of the others
   */
  PairedRuns paired(Runs<?> survey) {
    return new PairedRuns(
        isOwn() ? survey : survey.others().of(source.experiment()),
        source.scenario(),
        method,
        source.baseline(),
        source.score());
  }

  @Override
  public String toString() {
    return system;
  }
}
