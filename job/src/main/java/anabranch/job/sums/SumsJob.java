// SPDX-License-Identifier: Apache-2.0
package anabranch.job.sums;

import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.protocol.Internal;
import anabranch.protocol.signature.RecordSignature;
import anabranch.protocol.sums.SumTopics;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.PrimitiveArrayTypeInfo;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple3;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.PipelineOptions;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.graph.StreamGraph;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * The shared job: answers, add sums, totals. It is one task without checkpoints.
 *
 * @param siteKeys the public signing keys in hexadecimal, by site
 */
@Internal
public record SumsJob(SumTopics topics, Map<String, String> siteKeys) {

  private static final TypeInformation<byte[]> BYTES =
      PrimitiveArrayTypeInfo.BYTE_PRIMITIVE_ARRAY_TYPE_INFO;

  /** The arguments of {@link #main}. */
  @Command(name = "anabranch-sums")
  private static final class Arguments {
    @Option(names = "--set")
    private List<String> settings = List.of();

    @Option(names = "--name", required = true)
    private String name;

    @Option(names = "--site", required = true)
    private Map<String, String> siteKeys;
  }

  /** The run manager submits the job to a cluster through this. */
  public static void main(String[] args) throws Exception {
    Arguments given = CommandLine.populateCommand(new Arguments(), args);
    FederationConfig config = FederationConfigLoader.load(null, given.settings, warning -> {});
    StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment();
    env.execute(new SumsJob(new SumTopics(given.name), given.siteKeys).graph(env, config));
  }

  /** The arguments of {@link #main} other than the configuration. */
  public List<String> arguments() {
    List<String> all = new ArrayList<>(List.of("--name=" + topics.name()));
    siteKeys.forEach((site, key) -> all.add("--site=" + site + "=" + key));
    return all;
  }

  /**
   * @param config has the Kafka login and the job's key
   */
  public StreamGraph graph(StreamExecutionEnvironment env, FederationConfig config) {
    env.configure(
        new Configuration()
            .set(PipelineOptions.OBJECT_REUSE, true)
            .set(RestartStrategyOptions.RESTART_STRATEGY, "none"));
    env.setParallelism(1).setMaxParallelism(1).getCheckpointConfig().disableCheckpointing();
    Properties client = config.kafka().clientProperties();
    KafkaSource<Tuple3<byte[], byte[], byte[]>> answers =
        KafkaSource.<Tuple3<byte[], byte[], byte[]>>builder()
            .setProperties(client)
            .setProperty("partition.discovery.interval.ms", "0")
            .setProperty("commit.offsets.on.checkpoint", "false")
            .setProperty("max.poll.records", "64")
            .setTopics(topics.answers())
            .setClientIdPrefix(topics.name())
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setDeserializer(new Unread())
            .build();
    env.fromSource(answers, WatermarkStrategy.noWatermarks(), "answers")
        .uid("answers")
        .flatMap(new AddSumsFunction(topics, siteKeys, config.privacy().keyFile()), BYTES)
        .uid("add-sums")
        .name("add sums")
        .sinkTo(new TotalsSink(topics.totals(), client))
        .uid("totals")
        .name("totals");
    StreamGraph graph = env.getStreamGraph();
    graph.setJobName("anabranch: " + topics.name());
    return graph;
  }

  /** Passes on a record's key, value and signature. A missing one is empty. */
  private record Unread()
      implements KafkaRecordDeserializationSchema<Tuple3<byte[], byte[], byte[]>> {

    @Override
    public void deserialize(
        ConsumerRecord<byte[], byte[]> record, Collector<Tuple3<byte[], byte[], byte[]>> out) {
      Header signature = record.headers().lastHeader(RecordSignature.HEADER);
      out.collect(
          Tuple3.of(
              orEmpty(record.key()),
              orEmpty(record.value()),
              orEmpty(signature == null ? null : signature.value())));
    }

    private static byte[] orEmpty(byte[] bytes) {
      return bytes == null ? new byte[0] : bytes;
    }

    @Override
    public TypeInformation<Tuple3<byte[], byte[], byte[]>> getProducedType() {
      return Types.TUPLE(BYTES, BYTES, BYTES);
    }
  }
}
