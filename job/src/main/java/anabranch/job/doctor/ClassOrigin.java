// SPDX-License-Identifier: Apache-2.0
package anabranch.job.doctor;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.security.CodeSource;
import java.util.List;
import java.util.stream.Stream;
import org.apache.avro.Schema;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.bouncycastle.crypto.Digest;
import org.yaml.snakeyaml.LoaderOptions;

/**
 * Where a Flink process has loaded one of the job jar's libraries from.
 *
 * @param location the jar or folder
 * @param fromCluster whether that is on Flink's own class path, and so replaces the job's copy
 * @param exact whether the job depends on the exact version, because it uses internals
 */
@Internal
public record ClassOrigin(String library, String location, boolean fromCluster, boolean exact) {

  static List<ClassOrigin> ofLibraries() {
    return List.of(
        of("Anabranch", ClassOrigin.class, true),
        of("the Kafka connector", KafkaSource.class, true),
        of("the Kafka client", KafkaProducer.class, true),
        of("Avro", Schema.class, false),
        of("Jackson", ObjectMapper.class, false),
        of("SnakeYAML", LoaderOptions.class, false),
        of("Bouncy Castle", Digest.class, false));
  }

  private static ClassOrigin of(String library, Class<?> type, boolean exact) {
    CodeSource source = type.getProtectionDomain().getCodeSource();
    boolean fromCluster =
        Stream.iterate(
                ClassLoader.getSystemClassLoader(), each -> each != null, ClassLoader::getParent)
            .anyMatch(each -> each == type.getClassLoader());
    String location =
        source == null || source.getLocation() == null ? "the JDK" : source.getLocation().getPath();
    return new ClassOrigin(library, location, fromCluster, exact);
  }
}
