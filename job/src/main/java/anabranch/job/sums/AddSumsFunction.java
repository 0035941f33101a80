// SPDX-License-Identifier: Apache-2.0
package anabranch.job.sums;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.signature.RecordSignature;
import anabranch.protocol.sums.SumRecord;
import anabranch.protocol.sums.SumTopics;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichFlatMapFunction;
import org.apache.flink.api.java.tuple.Tuple3;
import org.apache.flink.util.Collector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks the sites' records, and adds their answers by turn. It has no Flink state: if the job
 * ends, the run manager gives each run a new turn, in which the sites repeat what it lacks.
 */
final class AddSumsFunction extends RichFlatMapFunction<Tuple3<byte[], byte[], byte[]>, byte[]> {

  private static final long serialVersionUID = 1L;
  private static final Logger LOG = LoggerFactory.getLogger(AddSumsFunction.class);

  /** Twice the runs that a server has at a time. The job is not told of those that are stopped. */
  private static final int MAX_TURNS = 32;

  private static final Pattern TURN = Pattern.compile("[0-9a-f]{16}");

  private final SumTopics topics;
  private final HashMap<String, String> siteKeys;
  private final String keyFile;
  private transient ExchangeKey key;

  /** The least recently used comes first. */
  private transient Map<String, OpenTurn> turns;

  /** The senders of unusable records that have been logged. */
  private transient Set<String> reported;

  /**
   * @param siteKeys the public signing keys in hexadecimal, by site
   * @param keyFile with the job's private key; null if the records are not sealed
   */
  AddSumsFunction(SumTopics topics, Map<String, String> siteKeys, String keyFile) {
    this.topics = topics;
    this.siteKeys = new HashMap<>(siteKeys);
    this.keyFile = keyFile;
  }

  @Override
  public void open(OpenContext context) throws IOException {
    key = keyFile == null ? null : ExchangeKey.read(Path.of(keyFile));
    turns = new LinkedHashMap<>(MAX_TURNS, 1, true);
    reported = new HashSet<>();
  }

  /**
   * @param record its key, its value and its signature
   */
  @Override
  public void flatMap(Tuple3<byte[], byte[], byte[]> record, Collector<byte[]> out)
      throws IOException {
    String site = new String(record.f0, StandardCharsets.UTF_8);
    Optional<SumRecord> found =
        Optional.of(record.f1)
            .filter(value -> isSigned(site, record))
            .flatMap(value ->
                key == null
                    ? Optional.of(value)
                    : key.open(Envelope.purpose(topics.name()), Bytes.of(value)))
            .flatMap(SumRecord::decode)
            .filter(decoded -> TURN.matcher(decoded.head().turn()).matches());
    if (found.isEmpty()) {
      String sender = siteKeys.containsKey(site) ? site : "an unknown site";
      if (reported.add(sender)) {
        LOG.warn(
            "{} ignores records in the name of {}, which are malformed or have the wrong keys",
            topics.name(),
            sender);
      }
      return;
    }
    String id = found.get().head().turn();
    Optional<SumRecord> news = turnOf(id).take(site, found.get());
    if (news.isPresent()) {
      out.collect(news.get().encode());
      if (news.get().head().isLast()) {
        turns.remove(id);
      }
    }
  }

  private boolean isSigned(String site, Tuple3<byte[], byte[], byte[]> record) {
    if (record.f2.length != RecordSignature.BYTES) {
      return false;
    }
    RecordSignature signature = RecordSignature.read(record.f2);
    return signature.key().toHex().equals(siteKeys.get(site))
        && signature.fits(topics.answers(), record.f0, record.f1);
  }

  /** The sites of a turn that was dropped too early join it again. */
  private OpenTurn turnOf(String id) {
    OpenTurn turn = turns.computeIfAbsent(id, any -> new OpenTurn(id, siteKeys.size()));
    if (turns.size() > MAX_TURNS) {
      turns.remove(turns.keySet().iterator().next());
    }
    return turn;
  }
}
