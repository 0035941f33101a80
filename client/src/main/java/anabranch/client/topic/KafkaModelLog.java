// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.client.link.BandwidthLimiter;
import anabranch.protocol.Topics;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ModelKey;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/**
 * The topics of model and deltas, read by one consumer where little is wanted of a place, by
 * another where much is, or all that comes. Not safe for several threads.
 */
final class KafkaModelLog implements ModelLog {

  /** From here on what is fetched beyond the end matters less than round trips. */
  private static final long MUCH = 8L << 20;

  private final KafkaConnection connection;
  private final Topics topics;
  private final BandwidthLimiter downlink;
  private final ModelKey key;
  private KafkaConsumer<byte[], byte[]> sparing;
  private KafkaConsumer<byte[], byte[]> ample;

  // They remember what has come of a download that broke off.
  private BlockReader littleOfModel;
  private BlockReader muchOfModel;

  /**
   * @param downlink over which everything is read
   */
  KafkaModelLog(
      KafkaConnection connection, Topics topics, BandwidthLimiter downlink, ModelKey key) {
    this.key = key;
    this.connection = connection;
    this.topics = topics;
    this.downlink = downlink;
  }

  private KafkaConsumer<byte[], byte[]> sparing() {
    if (sparing == null) {
      sparing = connection.openSparingConsumer();
    }
    return sparing;
  }

  private KafkaConsumer<byte[], byte[]> ample() {
    if (ample == null) {
      ample = connection.openConsumer();
    }
    return ample;
  }

  private BlockReader littleOfModel() {
    if (littleOfModel == null) {
      littleOfModel = new BlockReader(sparing(), topics.model(), downlink, key);
    }
    return littleOfModel;
  }

  private BlockReader muchOfModel() {
    if (muchOfModel == null) {
      muchOfModel = new BlockReader(ample(), topics.model(), downlink, key);
    }
    return muchOfModel;
  }

  @Override
  public ModelManifest readManifest(Digest expected) {
    return littleOfModel().readManifest(expected);
  }

  @Override
  public Map<Integer, float[]> readWhole(ModelManifest manifest, List<BlockVersion> versions) {
    long bytes =
        versions.stream()
            .mapToLong(
                version -> (long) Float.BYTES * manifest.blocks().get(version.block()).size())
            .sum();
    return (bytes < MUCH ? littleOfModel() : muchOfModel()).read(manifest, versions);
  }

  @Override
  public void readChanges(ModelManifest manifest, Collection<BlockReplay> replays) {
    new DeltaReader(ample(), topics.deltas(), downlink).read(manifest, replays);
  }

  @Override
  public void close() {
    if (sparing != null) {
      sparing.close(KafkaConnection.CLOSE);
    }
    if (ample != null) {
      ample.close(KafkaConnection.CLOSE);
    }
  }
}
