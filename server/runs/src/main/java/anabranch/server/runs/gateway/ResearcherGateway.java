// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.job.config.FederationConfig;
import anabranch.protocol.Internal;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.audit.MemberEvents;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.routes.ResultDecoder;
import anabranch.server.runs.sites.Mailboxes;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Carries researchers' requests between their topics and {@link ResearcherRoutes}. So they use the
 * brokers' port, TLS and logins, and the run manager opens no port for them.
 */
@Internal
public final class ResearcherGateway implements AutoCloseable {
  private static final Duration POLL = Duration.ofMillis(500);

  /** Until the first researcher is invited. */
  private static final Duration UNUSED_POLL = Duration.ofSeconds(2);

  private static final Duration RETRY = Duration.ofSeconds(2);

  /** After which a researcher is told that a request is still being worked on. */
  private static final Duration SIGN_OF_LIFE = Duration.ofSeconds(3);

  /** Of one invitation. Each may take a mebibyte. */
  private static final int MAX_WAITING_REQUESTS = 32;

  /** 200 Mbit/s. A small request could otherwise fill the brokers' disk with responses. */
  private static final long NANOS_PER_RESPONSE_BYTE = 40;

  private static final byte[] STARTED = "started".getBytes(StandardCharsets.UTF_8);
  private static final byte[] WORKING = "working".getBytes(StandardCharsets.UTF_8);

  private final FederationConfig server;
  private final RunHost host;
  private final RunNames names;
  private final ResearcherRoutes routes;
  private final AuditLog audit;
  private final Consumer<String> warn;
  private final Thread thread = new Thread(this::loop, "researchers");

  /** By the topic of their requests. */
  private final Map<String, Session> sessions = new HashMap<>();

  private final Set<Researcher> provided = new HashSet<>();
  private KafkaConsumer<byte[], byte[]> consumer;

  /** A request of the other consumer would wait behind its fetch. */
  private KafkaConsumer<byte[], byte[]> offsets;

  private KafkaProducer<byte[], byte[]> producer;
  private long registryEnd = -1;
  private volatile List<Researcher> researchers;
  private volatile boolean closed;

  public ResearcherGateway(
      FederationConfig server,
      RunHost host,
      ResearcherRoutes routes,
      AuditLog audit,
      Consumer<String> warn) {
    this.server = server;
    this.host = host;
    this.names = new RunNames(server.federation());
    this.routes = routes;
    this.audit = audit;
    this.warn = warn;
  }

  public void start() {
    thread.setDaemon(true);
    thread.start();
  }

  /** All invitations; null until they have been read. Any thread may call this. */
  public List<Researcher> researchers() {
    return researchers;
  }

  private void loop() {
    String warned = "";
    while (!closed) {
      try (ResearcherRegistry registry = new ResearcherRegistry(server, host.admin())) {
        if (!server.kafka().users().isEmpty()) {
          registry.admitOperators();
        }
        while (!closed && !registry.exists()) {
          researchers = List.of();
          LockSupport.parkNanos(UNUSED_POLL.toNanos());
        }
        serve(registry);
      } catch (IOException | RuntimeException e) {
        // An outage concerns only a server that has researchers.
        boolean matters = registryEnd >= 0 || ResearcherRegistry.isRefusal(e);
        if (!closed && matters && !warned.equals(Problems.message(e))) {
          warned = Problems.message(e);
          warn.accept("researchers get no answers; retrying: " + warned);
        }
        LockSupport.parkNanos(RETRY.toNanos());
      }
    }
  }

  private void serve(ResearcherRegistry registry) throws IOException {
    if (closed) {
      return;
    }
    try (var requests = host.admin().openConsumer();
        var ends = host.admin().openConsumer();
        var responses = host.admin().openProducer()) {
      consumer = requests;
      offsets = ends;
      producer = responses;
      while (!closed) {
        ConsumerRecords<byte[], byte[]> records = ConsumerRecords.empty();
        if (sessions.isEmpty()) {
          LockSupport.parkNanos(POLL.toNanos());
        } else {
          records = consumer.poll(POLL);
        }
        // After the poll, so that no request that follows a revocation is answered.
        refresh(registry);
        for (ConsumerRecord<byte[], byte[]> record : records) {
          Optional.ofNullable(sessions.get(record.topic())).ifPresent(own -> own.take(record));
        }
        sessions.values().forEach(Session::showLife);
        routes.expireUploads();
      }
    } finally {
      sessions.values().forEach(Session::end);
      sessions.clear();
      provided.clear();
    }
  }

  private void refresh(ResearcherRegistry registry) throws IOException {
    TopicPartition invitations = new TopicPartition(names.researchers(), 0);
    long end = offsets.endOffsets(List.of(invitations)).get(invitations);
    if (end == 0) {
      researchers = List.of();
    }
    if (end == registryEnd && !provided.isEmpty() || end == 0) {
      return;
    }
    registryEnd = end;
    List<Researcher> all = registry.read();
    researchers = all;
    all.stream()
        .filter(Researcher::isRevoked)
        .map(each -> sessions.remove(names.requests(each.key())))
        .filter(Objects::nonNull)
        .forEach(Session::end);
    assign();
    audit.recordOnce(MemberEvents.ofResearchers(all));
    for (Researcher each : all) {
      if (provided.add(each)) {
        registry.provide(each, host.hasLogins() || !server.kafka().users().isEmpty());
        if (!each.isRevoked()) {
          open(each);
        }
      }
    }
  }

  private void assign() {
    consumer.assign(sessions.keySet().stream().map(topic -> new TopicPartition(topic, 0)).toList());
  }

  /** Earlier requests are skipped, because their senders may have given up. Others repeat them. */
  private void open(Researcher researcher) {
    TopicPartition requests = new TopicPartition(names.requests(researcher.key()), 0);
    Session session = new Session(researcher);
    Optional.ofNullable(sessions.put(requests.topic(), session)).ifPresent(Session::end);
    assign();
    consumer.seek(requests, offsets.endOffsets(List.of(requests)).get(requests));
    session.signal(STARTED);
  }

  @Override
  public void close() {
    closed = true;
    LockSupport.unpark(thread);
    audit.requests().flush();
  }

  /** Answers the requests of one invitation in their order. */
  private final class Session {
    private final Researcher researcher;
    private final String responses;
    private final KafkaProducer<byte[], byte[]> sender = producer;
    private final AtomicInteger unanswered = new AtomicInteger();
    private final ExecutorService worker = ResultDecoder.oneThread("researcher-requests");
    private volatile long sentAt;
    private volatile boolean ended;

    Session(Researcher researcher) {
      this.researcher = researcher;
      this.responses = names.responses(researcher.key());
    }

    /** A request that is dropped here is repeated by its sender. */
    void take(ConsumerRecord<byte[], byte[]> record) {
      if (unanswered.get() < MAX_WAITING_REQUESTS) {
        RemoteRequest.of(record, researcher.key())
            .ifPresentOrElse(
                request -> {
                  if (unanswered.getAndIncrement() == 0) {
                    sentAt = System.nanoTime();
                  }
                  worker.execute(() -> answer(request));
                },
                () ->
                    audit
                        .requests()
                        .refused(
                            researcher.name(),
                            "a record",
                            "it is not a request that their invitation has signed"));
      }
    }

    private void answer(RemoteRequest request) {
      try {
        if (!ended) {
          RemoteResponse response = new RemoteResponse(value -> send(request.id(), value));
          routes.answer(researcher, request, response);
          response.finish();
        }
      } catch (IOException | RuntimeException e) {
        if (!ended) {
          warn.accept("%s gets no answer: %s".formatted(researcher.name(), Problems.message(e)));
        }
      } finally {
        unanswered.decrementAndGet();
      }
    }

    private void send(byte[] id, byte[] value) throws IOException {
      if (ended) {
        throw new IOException("the session has ended");
      }
      long began = System.nanoTime();
      Mailboxes.write(sender, responses, id, value);
      sentAt = System.nanoTime();
      LockSupport.parkNanos(began + NANOS_PER_RESPONSE_BYTE * value.length - sentAt);
    }

    void showLife() {
      if (unanswered.get() > 0 && System.nanoTime() - sentAt > SIGN_OF_LIFE.toNanos()) {
        signal(WORKING);
      }
    }

    void signal(byte[] key) {
      sentAt = System.nanoTime();
      sender.send(new ProducerRecord<>(responses, key, new byte[0]));
    }

    /** An interrupt could close a file of the store, so the current request runs to its end. */
    void end() {
      ended = true;
      worker.shutdown();
    }
  }
}
