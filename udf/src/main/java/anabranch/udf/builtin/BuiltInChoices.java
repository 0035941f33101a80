// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.builtin;

import anabranch.udf.aggregation.optimizer.Adagrad;
import anabranch.udf.aggregation.optimizer.Adam;
import anabranch.udf.aggregation.optimizer.ControlVariate;
import anabranch.udf.aggregation.optimizer.Momentum;
import anabranch.udf.aggregation.optimizer.Nesterov;
import anabranch.udf.aggregation.optimizer.Sgd;
import anabranch.udf.aggregation.optimizer.Yogi;
import anabranch.udf.aggregation.rule.CoordinateCountMean;
import anabranch.udf.aggregation.rule.MajorityVote;
import anabranch.udf.aggregation.rule.Median;
import anabranch.udf.aggregation.rule.TrimmedMean;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.choice.ChoiceProvider;
import anabranch.udf.round.clipping.ByNorm;
import anabranch.udf.round.clipping.Relative;
import anabranch.udf.round.clipping.Unclipped;
import anabranch.udf.round.method.Admm;
import anabranch.udf.round.method.Custom;
import anabranch.udf.round.method.Ditto;
import anabranch.udf.round.method.FedAvg;
import anabranch.udf.round.method.FedCom;
import anabranch.udf.round.method.FedComGate;
import anabranch.udf.round.method.Lag;
import anabranch.udf.round.method.Laq;
import anabranch.udf.round.method.LocalHead;
import anabranch.udf.round.method.LotteryFl;
import anabranch.udf.round.method.Magnusson;
import anabranch.udf.round.method.PersonalResidualTopK;
import anabranch.udf.round.method.PersonalTopK;
import anabranch.udf.round.method.Scaffold;
import anabranch.udf.round.method.SignSgd;
import anabranch.udf.round.sampling.BySamples;
import anabranch.udf.round.sampling.OrnsteinUhlenbeck;
import anabranch.udf.round.sampling.Uniform;
import anabranch.udf.round.selection.Everybody;
import anabranch.udf.round.selection.GeometricMedian;
import anabranch.udf.round.selection.Krum;
import anabranch.udf.round.selection.MultiKrum;
import anabranch.udf.round.staleness.Constant;
import anabranch.udf.round.staleness.Hinge;
import anabranch.udf.round.staleness.Polynomial;
import anabranch.udf.round.trigger.FedAsync;
import anabranch.udf.round.trigger.FedBuff;
import anabranch.udf.round.trigger.SemiSynchronous;
import anabranch.udf.round.trigger.Synchronous;
import anabranch.udf.round.weighting.SampleWeighting;
import anabranch.udf.round.work.ByDrift;
import anabranch.udf.round.work.Fixed;
import java.util.List;

/** The built-in server-side methods, in the order of the reference tables. */
public final class BuiltInChoices implements ChoiceProvider {

  @Override
  public List<Class<? extends Record>> choices() {
    return List.of(
        // AggregationRule
        WeightedMean.class,
        CoordinateCountMean.class,
        MajorityVote.class,
        Median.class,
        TrimmedMean.class,
        // ServerOptimizer
        Sgd.class,
        Momentum.class,
        Nesterov.class,
        ControlVariate.class,
        Adagrad.class,
        Adam.class,
        Yogi.class,
        // Clipping
        Relative.class,
        Unclipped.class,
        ByNorm.class,
        // Selection
        Everybody.class,
        Krum.class,
        MultiKrum.class,
        GeometricMedian.class,
        // UpdateWeighting
        SampleWeighting.class,
        // RoundTrigger
        Synchronous.class,
        SemiSynchronous.class,
        FedBuff.class,
        FedAsync.class,
        // StalenessDiscount
        Polynomial.class,
        Hinge.class,
        Constant.class,
        // ClientSampling
        Uniform.class,
        BySamples.class,
        OrnsteinUhlenbeck.class,
        // LocalWork
        Fixed.class,
        ByDrift.class,
        // TrainingMethod
        FedAvg.class,
        Lag.class,
        Laq.class,
        Magnusson.class,
        FedCom.class,
        FedComGate.class,
        Scaffold.class,
        SignSgd.class,
        LotteryFl.class,
        Admm.class,
        PersonalTopK.class,
        PersonalResidualTopK.class,
        Ditto.class,
        LocalHead.class,
        Custom.class);
  }
}
