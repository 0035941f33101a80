// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.JobListener;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.broker.LocalBrokerSettings;
import anabranch.kafka.broker.LoginTraffic;
import anabranch.protocol.Topics;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.InvalidRecordException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class SiteRequestsTest {

  private final CertificateAuthority authority = CertificateAuthority.create();
  private final Topics topics = new Topics("f");

  @Test
  @Timeout(300)
  void loginIsCountedAndItsOversizedBatchesAndJunkAreRefused(@TempDir Path folder)
      throws Exception {
    String password = Logins.newPassword();
    String user = Logins.newUser(topics, "st.mary");
    Endpoint bind = new Endpoint("localhost", FreePort.find());
    LocalBrokerSettings settings =
        new SecuredBroker(authority, password, List.of(), Duration.ofDays(1))
            .open(LocalBrokerSettings.keptIn(folder).withPort(FreePort.find()), bind, bind);
    Properties site = login(bind.port(), "SCRAM-SHA-512", "scram.Scram", user, password);
    Properties operator = login(settings.port(), "PLAIN", "plain.Plain", "operator", password);
    LocalBroker broker = LocalBroker.start(settings);
    try (broker;
        Admin admin = Admin.create(operator);
        Logins logins = new Logins(operator, topics)) {
      for (String topic : List.of(topics.clients(), topics.updates(), topics.rounds())) {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
      }
      logins.create(user, password, Role.SITE, 1e9);
      logins.create(Logins.newUser(topics, "slow"), password, Role.FOLLOWER, 1e6);
      assertThat(admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().values())
          .extracting(quota -> quota.get("consumer_byte_rate"))
          .containsExactlyInAnyOrder(1e9, 125e6);

      for (String codec : List.of("zstd", "gzip", "lz4", "snappy")) {
        send(site, codec, topics.updates(), "st.mary");
        assertThatThrownBy(() -> send(site, codec, topics.updates(), "st.mary", 20 << 20, 1))
            .hasCauseInstanceOf(InvalidRecordException.class);
      }
      send(site, "none", topics.updates(), "st.mary");
      assertThatThrownBy(() -> sendBatchOfSeven(site, topics.clients()))
          .hasCauseInstanceOf(InvalidRecordException.class);
      send(site, "none", topics.clients(), "junk-1");
      assertThatThrownBy(() -> send(site, "none", topics.clients(), "junk-2"))
          .hasCauseInstanceOf(InvalidRecordException.class);
      // 64 MiB hold 111 such records, and one is there.
      send(site, "zstd", topics.clients(), "st.mary", 600_000, 110);
      assertThatThrownBy(() -> send(site, "none", topics.clients(), "st.mary"))
          .hasCauseInstanceOf(InvalidRecordException.class);

      assertThatThrownBy(() -> send(site, "none", topics.updates(), "st.mary", 2 << 20, 1))
          .hasCauseInstanceOf(InvalidRecordException.class);
      sendBatchOfSeven(site, topics.updates());
      requireOwnPassword(broker.jobListener().orElseThrow(), password);

      // 256 MiB hold 447 such records, and twelve are there.
      send(site, "zstd", topics.updates(), "st.mary", 600_000, 435);
      assertThatThrownBy(() -> send(site, "none", topics.updates(), "st.mary"))
          .hasCauseInstanceOf(InvalidRecordException.class);
      send(operator, "none", topics.rounds(), "1");
      send(site, "none", topics.updates(), "st.mary");
      while (LoginTraffic.read(admin).isEmpty()) {
        Thread.sleep(50);
      }
    }

    LoginTraffic traffic = LoginTraffic.read(broker.directory()).get(user);
    assertThat(traffic.sent() - traffic.refused()).isBetween(559 * 600_000L, 559 * 600_200L);
    assertThat(traffic.foreign()).isBetween(600_000L, 600_200L);
  }

  @Test
  @Timeout(300)
  @Tag("full")
  @EnabledOnOs(OS.LINUX) // which has further loopback addresses
  void connectionBeyondTheLimitOfOneAddressIsClosed(@TempDir Path folder) throws Exception {
    Endpoint bind = new Endpoint("127.0.0.1", FreePort.find());
    LocalBroker broker =
        LocalBroker.start(
            new SecuredBroker(authority, Logins.newPassword(), List.of(), Duration.ofDays(1))
                .open(LocalBrokerSettings.keptIn(folder).withPort(FreePort.find()), bind, bind));
    List<Socket> sockets = new ArrayList<>();
    try (broker) {
      for (int i = 0; i <= 2048; i++) {
        sockets.add(new Socket("127.0.0.1", bind.port(), InetAddress.getByName("127.0.0.2"), 0));
        Thread.sleep(2); // keeps the listener's backlog from overflowing
      }
      sockets.get(2048).setSoTimeout(60_000);
      sockets.get(0).setSoTimeout(100);

      assertThat(sockets.get(2048).getInputStream().read()).isEqualTo(-1);
      assertThatThrownBy(sockets.get(0).getInputStream()::read)
          .isInstanceOf(SocketTimeoutException.class);
    } finally {
      for (Socket socket : sockets) {
        socket.close();
      }
    }
  }

  private void requireOwnPassword(JobListener listener, String ofOperator) throws Exception {
    Properties job = new Properties();
    job.putAll(listener.login());
    job.put("bootstrap.servers", listener.address());
    assertThat(listener.address()).startsWith("127.0.0.1:");
    try (Admin admin = Admin.create(job)) {
      assertThat(admin.listTopics().names().get()).contains(topics.updates());
    }
    for (String user : List.of("job", "operator")) {
      Properties other = login(0, "PLAIN", "plain.Plain", user, ofOperator);
      job.put("sasl.jaas.config", other.get("sasl.jaas.config"));
      try (Admin admin = Admin.create(job)) {
        assertThatThrownBy(admin.listTopics().names()::get)
            .hasCauseInstanceOf(SaslAuthenticationException.class);
      }
    }
  }

  private static void sendBatchOfSeven(Properties site, String topic) throws Exception {
    Properties all = new Properties();
    all.putAll(site);
    all.putAll(Map.of("compression.type", "none", "batch.size", 5 << 20, "linger.ms", 60_000));
    try (KafkaProducer<byte[], byte[]> producer =
        new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer())) {
      byte[] key = "st.mary".getBytes(StandardCharsets.UTF_8);
      List<Future<RecordMetadata>> sent = new ArrayList<>();
      for (int i = 0; i < 7; i++) {
        sent.add(producer.send(new ProducerRecord<>(topic, key, new byte[600_000])));
      }
      producer.flush();
      sent.get(0).get();
    }
  }

  private static void send(Properties site, String codec, String topic, String key)
      throws Exception {
    send(site, codec, topic, key, 600_000, 1);
  }

  private static void send(
      Properties site, String codec, String topic, String key, int size, int count)
      throws Exception {
    site.put("compression.type", codec);
    site.put("max.request.size", Integer.toString(30 << 20));
    try (KafkaProducer<byte[], byte[]> producer =
        new KafkaProducer<>(site, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int i = 0; i < count; i++) {
        producer
            .send(new ProducerRecord<>(topic, key.getBytes(StandardCharsets.UTF_8), new byte[size]))
            .get();
      }
    }
  }

  private Properties login(int port, String mechanism, String module, String user, String secret) {
    Properties all = new Properties();
    all.put("bootstrap.servers", "localhost:" + port);
    all.put("security.protocol", "SASL_SSL");
    all.put("sasl.mechanism", mechanism);
    all.put(
        "sasl.jaas.config",
        "org.apache.kafka.common.security.%sLoginModule required username=\"%s\" password=\"%s\";"
            .formatted(module, user, secret));
    all.put("ssl.truststore.type", "PEM");
    all.put("ssl.truststore.certificates", authority.certificate());
    return all;
  }
}
