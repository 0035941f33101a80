// SPDX-License-Identifier: Apache-2.0
package anabranch.client.testkit;

import anabranch.client.method.ClientMethod;
import anabranch.client.method.ClientMethods;
import anabranch.client.method.ErrorFeedback;
import anabranch.client.protection.PrivacyFloor;
import anabranch.client.protection.Protector;
import anabranch.client.round.ClientRound;
import anabranch.client.round.ParticipantListener;
import anabranch.client.state.ClientState;
import anabranch.client.state.EncodedParts;
import anabranch.client.topic.ModelSource;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.SegmentDecoder;
import anabranch.protocol.codec.SegmentTransform;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The client ann, whose training and model are what the test says. */
public final class SteeredClient {

  private static final String MODEL = "model";

  private final ClientState state;
  private final ModelManifest manifest;
  private final ClientRound round;
  private final List<String> events = new ArrayList<>();
  private Map<Integer, float[]> trained;
  private Map<Integer, float[]> published = Map.of();
  private EncodedParts sent;

  /** Trains what is given to {@link #send}. */
  public SteeredClient(ClientState state, ModelManifest manifest) {
    this(state, manifest, ClientMethods.ALL, null);
  }

  /**
   * @param methods that plans can ask for
   * @param training the trained blocks of a task, null for those that are given to {@link #send}
   */
  public SteeredClient(
      ClientState state,
      ModelManifest manifest,
      List<ClientMethod> methods,
      Function<TrainingTask, Map<Integer, float[]>> training) {
    this.state = state;
    this.manifest = manifest;
    this.round =
        new ClientRound(
            "ann",
            state,
            new PublishedModel(),
            SteeredTrainer.of(1, training == null ? task -> trained : training),
            methods,
            0,
            new Protector(PrivacyFloor.NONE, null, null),
            parts -> {
              sent = parts;
              return true;
            },
            new ParticipantListener() {
              @Override
              public void receiptLost(long round) {
                events.add("receipt %d lost".formatted(round));
              }

              @Override
              public void satOut(Plan plan, RuntimeException cause) {
                throw new AssertionError(cause);
              }
            });
  }

  /** What is received from now on; blocks that are not named are 0. */
  public void publish(Map<Integer, float[]> weights) {
    published = weights;
  }

  /** Answers a plan with some blocks, as {@link #answer}. */
  public Map<Integer, double[]> send(Plan plan, Map<Integer, float[]> blocks) throws Exception {
    trained = blocks;
    return answer(plan);
  }

  /** Answers a plan; what the update says, turned back to elements, by block. */
  public Map<Integer, double[]> answer(Plan plan) throws Exception {
    round.take(TestRound.opening(plan, MODEL, manifest.blocks().size(), plan.round()));
    round.advance();
    Map<Integer, double[]> blocks = new HashMap<>();
    for (int part = 0; part < sent.count(); part++) {
      for (SegmentUpdate update : Records.decodeClientUpdate(sent.part(part)).segments()) {
        Segment segment = manifest.segments().get(update.segment());
        double[] elements = elements(update, segment);
        double[] vector =
            blocks.computeIfAbsent(
                segment.block(), block -> new double[manifest.blocks().get(block).size()]);
        System.arraycopy(elements, 0, vector, segment.offset(), segment.length());
      }
    }
    return blocks;
  }

  private double[] elements(SegmentUpdate update, Segment segment) throws Exception {
    SegmentTransform transform = SegmentTransform.of(update.transform(), manifest, segment);
    DecodedSegment decoded = new DecodedSegment();
    SegmentDecoder.decode(update, transform.coefficients(), 16, decoded);
    double[] coefficients = new double[transform.coefficients()];
    for (int i = 0; i < decoded.count(); i++) {
      coefficients[decoded.dense() ? i : decoded.indices()[i]] = decoded.values()[i];
    }
    double[] elements = new double[segment.length()];
    transform.inverse(coefficients, elements);
    return elements;
  }

  /**
   * @param outcome null if the receipts do not list ann
   */
  public void receive(Plan plan, Outcome outcome) {
    round.take(TestRound.closing(plan, MODEL, manifest.blocks().size(), outcome));
  }

  /**
   * Another plan's round closes, in which the answer to an earlier one ended.
   *
   * @param answered the earlier plan
   */
  public void receive(Plan plan, Plan answered, Outcome outcome) {
    round.take(TestRound.closing(plan, answered, MODEL, manifest.blocks().size(), outcome));
  }

  /** What would be added to the next update of a block. */
  public float[] residual(int block) {
    Plan next = TestRound.plan(1_000, List.of(block), null);
    return state
        .methodState(TestRound.opening(next, MODEL, manifest.blocks().size(), 1_000), manifest)
        .vector(ErrorFeedback.RESIDUAL, block, float[]::new);
  }

  public List<String> events() {
    return events;
  }

  private final class PublishedModel implements ModelSource {

    @Override
    public ModelManifest manifest(Announcement announcement) {
      return manifest;
    }

    @Override
    public Map<Integer, float[]> bringUpToDate(
        Announcement announcement, Collection<Integer> wanted) {
      Map<Integer, float[]> weights = new HashMap<>();
      for (int block : wanted) {
        float[] zeros = new float[manifest.blocks().get(block).size()];
        weights.put(block, published.getOrDefault(block, zeros));
      }
      return weights;
    }
  }
}
