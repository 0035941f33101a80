// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.signature.RecordSignature;
import anabranch.udf.aggregation.MagnitudeBounds;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.UnaryOperator;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.header.internals.RecordHeader;

/**
 * What a client can send to the topics that it may write to, and the job must not take. The client
 * has checked in, and what it answers is the open plan, unless it lies about that.
 */
final class HostileRecords {

  private static final String UNREADABLE = "UNREADABLE";
  private static final String UNSIGNED = "UNSIGNED";

  /** In whose name it would like to speak. */
  private static final String VICTIM = "hospital-1";

  private static final int MEGABYTE = 1_000_000;

  private final Topics topics;
  private final ModelManifest manifest;
  private final ClientCheckIn client;
  private final ClientKey key;
  private final Claims truth;
  private final KafkaProducer<byte[], byte[]> producer;
  private final KafkaProducer<byte[], byte[]> compressing;
  private final List<Attempt> attempts = new ArrayList<>();

  /**
   * @param client whose records they are
   * @param key to which its name belongs
   * @param plan that is open and has drawn it
   * @param compressing a producer that compresses what it sends, and sends much at once
   */
  HostileRecords(
      Topics topics,
      ModelManifest manifest,
      ClientCheckIn client,
      ClientKey key,
      Plan plan,
      KafkaProducer<byte[], byte[]> producer,
      KafkaProducer<byte[], byte[]> compressing) {
    this.topics = topics;
    this.manifest = manifest;
    this.client = client;
    this.key = key;
    this.truth = Claims.truth(client, plan);
    this.producer = producer;
    this.compressing = compressing;
    bytes();
    sizes();
    fields();
    values();
    names();
    parts();
    checkIns();
  }

  /** What can be tried in any order. */
  List<Attempt> attempts() {
    return attempts;
  }

  /** What rests on a sound first part, which the first of these sends. */
  List<Attempt> behindAPart() {
    List<SegmentUpdate> one = all().subList(0, 1);
    byte[] part = encode(truth.part(0, 2).over(one));
    return List.of(
        new Attempt(
            "a part that it has sent already",
            "DUPLICATE",
            () -> {
              producer.send(update(part)).get();
              return producer.send(update(part)).get();
            }),
        attempt(
            "a part that claims more samples than the one before",
            "PARTS_INCONSISTENT",
            encode(truth.part(1, 2).withSamples(1_000_000).over(one))),
        attempt(
            "a segment that another part brought",
            "SEGMENT_TWICE",
            encode(truth.part(1, 2).over(one))));
  }

  /** What can be tried when the plan's round is over. */
  Attempt afterwards() {
    return attempt("a sound update for a round that is over", "SURPLUS", encode(truth.over(all())));
  }

  private void bytes() {
    byte[] sound = Records.encode(truth.over(all()));
    byte[] random = new byte[2_000];
    new Random(1).nextBytes(random);
    byte[] longer = Arrays.copyOf(sound, sound.length + 1);
    byte[] foreign = sound.clone();
    foreign[5] ^= 0x40;
    send("an update of random bytes", UNREADABLE, random);
    send("an update without bytes", UNREADABLE, new byte[0]);
    send("a tombstone among the updates", UNSIGNED, (byte[]) null);
    send("an update that ends early", UNREADABLE, Arrays.copyOf(sound, sound.length / 2));
    send("an update that goes on behind its end", UNREADABLE, longer);
    send("an update of an unknown schema", UNREADABLE, foreign);
  }

  private void sizes() {
    send("an update of 950 kB", UNREADABLE, new byte[950_000]);
    attempts.add(
        Attempt.at(
            "an update of 3 MB",
            RecordTooLargeException.class,
            () -> producer.send(update(new byte[3 * MEGABYTE])).get()));
    for (String topic : List.of(topics.updates(), topics.clients())) {
      attempts.add(
          Attempt.at(
              "30 MB of zeros in a record of 30 kB, to `<f>.%s`"
                  .formatted(topic.substring(topic.indexOf('.') + 1)),
              RecordTooLargeException.class,
              () ->
                  compressing
                      .send(record(topic, client.clientId(), new byte[30 * MEGABYTE]))
                      .get()));
    }
    attempts.add(
        Attempt.at(
            "a small update with headers of 3 MB",
            RecordTooLargeException.class,
            () -> {
              ProducerRecord<byte[], byte[]> record = update(new byte[1]);
              record.headers().add(new RecordHeader("h", new byte[3 * MEGABYTE]));
              return producer.send(record).get();
            }));
    attempts.add(
        new Attempt(
            "garbage from the year 2255, which would be kept for ever",
            UNREADABLE,
            () -> {
              ProducerRecord<byte[], byte[]> r = update(new byte[1]);
              return producer
                  .send(
                      new ProducerRecord<>(
                          r.topic(), null, 9_000_000_000_000L, r.key(), r.value(), r.headers()))
                  .get();
            }));
  }

  private void fields() {
    Map<String, Double> many = new HashMap<>();
    for (int i = 0; i < 65; i++) {
      many.put("m" + i, 1.0);
    }
    send("an update of no samples", truth.withSamples(0));
    send("an update with part 1 of 1", truth.part(1, 1));
    send("an update without segments", "SEGMENTS_MISSING", truth.over(List.of()));
    send("65 metrics", truth.withMetrics(many));
    send("a metric that is not a number", truth.withMetrics(Map.of("loss", Double.NaN)));
    send("an infinite metric", truth.withMetrics(Map.of("loss", Double.NEGATIVE_INFINITY)));
    send("a metric whose name steers a terminal", truth.withMetrics(Map.of("\u001b[2Jloss", 1.0)));
    send("a session of 0", truth.as(client.clientId(), 0));
    send("a client id that is a path", truth.as("../a", client.session()));
  }

  private void values() {
    SegmentUpdate s = all().get(0);
    int length = manifest.segments().get(0).length();
    send("a segment that the model does not have", "SEGMENT", over(segment(999, s)));
    send("one segment twice in a record", "SEGMENT", truth.over(List.of(s, s)));
    send(
        "values that end early",
        "LENGTH",
        over(values(s, s.count(), v -> Arrays.copyOf(v, v.length - 1))));
    send("more values than the segment has", "COUNT", over(values(s, 1 << 30, v -> v)));
    send(
        "fewer values than the segment has",
        "COUNT",
        over(values(s, length - 1, v -> Arrays.copyOf(v, v.length - Float.BYTES))));
    send("a value that is not a number", "MAGNITUDE", over(values(s, length, to(Float.NaN))));
    send("an infinite value", "MAGNITUDE", over(values(s, length, to(Float.POSITIVE_INFINITY))));
    send("a value of 10^30", "MAGNITUDE", over(values(s, length, to(1e30f))));
    float beyond = Math.nextUp(Math.scalb(1f, MagnitudeBounds.DEFAULT_PARAMETERS));
    send("a value just beyond the bound", "MAGNITUDE", over(values(s, length, to(beyond))));
  }

  private void names() {
    String id = client.clientId();
    long session = client.session();
    byte[] victims = Records.encode(checkIn(VICTIM, 1));
    byte[] nobodys = Records.encode(checkIn("nobody", 1));
    ProducerRecord<byte[], byte[]> borrowed = record(topics.clients(), VICTIM, victims);
    signed(key, topics.clients(), id, victims).headers().forEach(borrowed.headers()::add);
    send("a check-in in another's name", "FOREIGN_KEY", checkIn(VICTIM, victims));
    send(
        "a check-in in another's name that nobody has signed",
        UNSIGNED,
        record(topics.clients(), VICTIM, victims));
    send(
        "a check-in in another's name with a signature from elsewhere",
        "WRONG_SIGNATURE",
        borrowed);
    send(
        "a tombstone in another's name, which would take it out",
        UNSIGNED,
        record(topics.clients(), VICTIM, null));
    send("a check-in in a name that nobody has", "NOT_ENROLLED", checkIn("nobody", nobodys));
    send(
        "a check-in that is there already, written again",
        "REPLAYED",
        checkIn(id, Records.encode(client)));
    send("an update in another's name", "FOREIGN_KEY", truth.as(VICTIM, 42));
    send("an update of an earlier session", "UNKNOWN_SESSION", truth.as(id, session + 1));
    send(
        "an answer to a plan that never was",
        "UNKNOWN_PLAN",
        truth.answering(~truth.planId(), truth.round()));
    send(
        "an answer to a plan of the future",
        "FUTURE_PLAN",
        truth.answering(~truth.planId(), truth.round() + 1_000));
  }

  private void parts() {
    List<SegmentUpdate> all = all();
    SegmentUpdate s = all.get(0);
    send("an update of 999 parts", "TOO_MANY_PARTS", truth.part(0, 999));
    send(
        "weights instead of changes",
        "WRONG_REFERENCE",
        truth.over(all.stream().map(HostileRecords::asWeights).toList()));
    send(
        "coefficients of a rotation that nobody asked for",
        "WRONG_TRANSFORM",
        truth.over(all.stream().map(p -> p.of(new TransformCode.Rotated(7))).toList()));
    send("more bytes than the plan's encoding takes", "OVERSIZE", truth.over(wasteful()));
    send("an update that lacks segments", "SEGMENTS_MISSING", truth.over(List.of(s)));
  }

  private void checkIns() {
    String id = client.clientId();
    send("a check-in of random bytes", UNREADABLE, checkIn(id, new byte[] {1, 2, 3}));
    send("a check-in under another's key", UNREADABLE, checkIn(VICTIM, Records.encode(client)));
    send(
        "a tombstone under a key of 10 kB",
        UNSIGNED,
        record(topics.clients(), "k".repeat(10_000), null));
    send("a check-in with no samples", UNREADABLE, checkIn(id, Records.encode(checkIn(id, 0))));
    ClientCheckIn.Status ready = ClientCheckIn.Status.READY;
    send(
        "a check-in whose software steers a terminal",
        UNREADABLE,
        checkIn(
            id, Records.encode(new ClientCheckIn(id, client.session(), ready, 1, 0, "\u001b[2J"))));
  }

  private ClientCheckIn checkIn(String id, long samples) {
    return new ClientCheckIn(
        id, client.session(), ClientCheckIn.Status.READY, samples, 0, client.agent());
  }

  private ProducerRecord<byte[], byte[]> checkIn(String name, byte[] value) {
    return signed(key, topics.clients(), name, value);
  }

  /** An update of the whole model that is unreadable for what it claims. */
  private void send(String what, Claims claims) {
    send(what, UNREADABLE, claims);
  }

  private void send(String what, String reason, Claims claims) {
    send(what, reason, claims.over(all()));
  }

  private void send(String what, String reason, ClientUpdate update) {
    send(what, reason, encode(update));
  }

  private void send(String what, String reason, byte[] value) {
    attempts.add(attempt(what, reason, value));
  }

  private void send(String what, String reason, ProducerRecord<byte[], byte[]> record) {
    attempts.add(new Attempt(what, reason, () -> producer.send(record).get()));
  }

  private Attempt attempt(String what, String reason, byte[] value) {
    return new Attempt(what, reason, () -> producer.send(update(value)).get());
  }

  private static byte[] encode(ClientUpdate update) {
    return Records.encode(update);
  }

  private ProducerRecord<byte[], byte[]> update(byte[] value) {
    return value == null
        ? record(topics.updates(), client.clientId(), null)
        : signed(key, topics.updates(), client.clientId(), value);
  }

  /** A record with the number of the client's first: no other check-in of its own is to count. */
  static ProducerRecord<byte[], byte[]> signed(
      ClientKey key, String topic, String name, byte[] value) {
    ProducerRecord<byte[], byte[]> record = record(topic, name, value);
    record.headers().add(RecordSignature.HEADER, key.sign(topic, record.key(), 1, value));
    return record;
  }

  private static ProducerRecord<byte[], byte[]> record(String topic, String name, byte[] value) {
    return new ProducerRecord<>(topic, name.getBytes(StandardCharsets.UTF_8), value);
  }

  /** All segments of the model, with changes of 1. */
  private List<SegmentUpdate> all() {
    return manifest.segments().stream()
        .map(segment -> encode(segment, EncodingSettings.DENSE_F32))
        .toList();
  }

  /** The same with an index of a byte for each element, one of them left out. */
  private List<SegmentUpdate> wasteful() {
    EncodingSettings varint =
        new EncodingSettings("", Reference.DELTA, Index.GAP_VARINT, Value.F32, Float.SIZE, 0.999);
    return manifest.segments().stream().map(segment -> encode(segment, varint)).toList();
  }

  private static SegmentUpdate encode(Segment segment, EncodingSettings how) {
    float[] values = new float[segment.length()];
    Arrays.fill(values, 1);
    return new SegmentEncoder()
        .encode(segment.index(), values, 0, values.length, Reference.DELTA, how, 0);
  }

  private ClientUpdate over(SegmentUpdate segment) {
    return truth.over(List.of(segment));
  }

  private static SegmentUpdate segment(int index, SegmentUpdate s) {
    return new SegmentUpdate(
        index, s.reference(), s.count(), s.indexCode(), s.index(), s.valueCode(), s.values());
  }

  private static SegmentUpdate asWeights(SegmentUpdate s) {
    return new SegmentUpdate(
        s.segment(),
        Reference.WEIGHTS,
        s.count(),
        s.indexCode(),
        s.index(),
        s.valueCode(),
        s.values());
  }

  private static SegmentUpdate values(SegmentUpdate s, int count, UnaryOperator<byte[]> change) {
    return new SegmentUpdate(
        s.segment(),
        s.reference(),
        count,
        s.indexCode(),
        s.index(),
        s.valueCode(),
        Bytes.of(change.apply(s.values().toArray())));
  }

  /** Sets the last value. */
  private static UnaryOperator<byte[]> to(float value) {
    return bytes -> {
      ByteBuffer.wrap(bytes)
          .order(ByteOrder.LITTLE_ENDIAN)
          .putFloat(bytes.length - Float.BYTES, value);
      return bytes;
    };
  }
}
