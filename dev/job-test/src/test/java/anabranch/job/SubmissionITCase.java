// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.job.testkit.Await;
import anabranch.job.testkit.JobMetrics;
import anabranch.job.testkit.Participants;
import anabranch.job.testkit.RecordedFederation;
import anabranch.kafka.topics.TopicParameters;
import anabranch.kafka.topics.TopicSetup;
import anabranch.kafka.topics.TopicTable;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.Topics;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("full")
class SubmissionITCase {

  private static final Duration A_MOMENT = Duration.ofMinutes(2);
  private static final Path METRICS_PAGE = Path.of("../..", "docs", "metrics.md");

  /** From here on the page tells of metrics that are not Flink's. */
  private static final String CLIENTS = "## Client metrics";

  private static final Pattern ROW = Pattern.compile("(?m)^\\|((?: `\\w+`,?)+) \\|([^|]*)\\|");
  private static final Pattern NAME = Pattern.compile("`(\\w+)`");

  @Test
  void missingTopicsAndMissingModelNameTheCommandThatMakesThem() throws Exception {
    RecordedFederation.deleteTopics();
    LocalFederation missing = LocalFederation.of(RecordedFederation.settings()).shared().prepare();
    assertThatThrownBy(() -> missing.submit(JobStart.PLAIN))
        .isInstanceOf(SubmissionException.class)
        .hasMessageContaining("topic 'demo.model' does not exist")
        .hasMessageContaining("anabranch topics create");
    try (TopicSetup setup = TopicSetup.connect(missing.connection().bootstrapServers())) {
      setup.create(TopicTable.of(RecordedFederation.TOPICS, TopicParameters.singleBroker()));
    }
    assertThatThrownBy(() -> missing.submit(JobStart.PLAIN))
        .isInstanceOf(SubmissionException.class)
        .hasMessageContaining("federation 'demo' has no model yet")
        .hasMessageContaining("anabranch model init");
  }

  @Test
  @Tag("full")
  void topicThatCannotKeepARoundIsRefusedWithTheSizeThatWouldDo() throws Exception {
    try (LocalFederation federation = RecordedFederation.prepare();
        Admin admin =
            Admin.create(Map.of("bootstrap.servers", federation.connection().bootstrapServers()))) {
      ConfigResource updates =
          new ConfigResource(ConfigResource.Type.TOPIC, RecordedFederation.TOPICS.updates());
      ConfigEntry tiny = new ConfigEntry("retention.bytes", "100");
      admin
          .incrementalAlterConfigs(
              Map.of(updates, List.of(new AlterConfigOp(tiny, AlterConfigOp.OpType.SET))))
          .all()
          .get();
      Await.until(
          "the broker shows the change",
          A_MOMENT,
          () ->
              admin
                  .describeConfigs(List.of(updates))
                  .all()
                  .get()
                  .get(updates)
                  .get("retention.bytes")
                  .value()
                  .equals("100"));

      assertThatThrownBy(() -> federation.submit(JobStart.PLAIN))
          .isInstanceOf(SubmissionException.class)
          .hasMessageContaining("retention.bytes is 100 for each of")
          .hasMessageContaining("the updates of one round take up to");
    }
  }

  @Test
  void memoryForAnotherNumberOfStagesIsRefused() throws Exception {
    try (LocalFederation federation =
        RecordedFederation.prepare(
            "schedule.blocks=round-robin", "cohort.required-memory=300mb, 200mb")) {
      assertThatThrownBy(() -> federation.submit(JobStart.PLAIN))
          .isInstanceOf(SubmissionException.class)
          .hasMessageContaining("cohort.required-memory has 2 sizes")
          .hasMessageContaining("has 3 stages");
    }
  }

  /** Nobody but the job and operators has to write to these; the latter slip. */
  @Test
  @Tag("full")
  void garbageOnTopicsOfTheJobKeepsNoFederationFromItsRounds() throws Exception {
    try (LocalFederation federation = RecordedFederation.prepare();
        Participants participants = new Participants(federation, 20)) {
      Topics topics = federation.config().topics();
      byte[] key = "demo".getBytes(StandardCharsets.UTF_8);
      participants.send(
          Stream.of(topics.plans(), topics.model(), topics.deltas(), topics.control())
              .map(topic -> new ProducerRecord<>(topic, 0, key, new byte[] {1, 2, 3, 4, 5}))
              .toList());

      federation.submit(JobStart.PLAIN);
      participants.play(2, RecordedFederation.PATIENCE);

      assertThat(federation.restarts()).isZero();
    }
  }

  @Test
  @Tag("full")
  void webUiShowsTheOperatorsAndTheMetricsOfTheirPage() throws Exception {
    try (LocalFederation federation = RecordedFederation.prepare()) {
      federation.submit(JobStart.PLAIN);
      assertShowsTheDocumented(new JobMetrics(federation));
    }
  }

  private static void assertShowsTheDocumented(JobMetrics metrics) throws Exception {
    assertThat(metrics.vertices())
        .containsExactlyInAnyOrder(
            "Source: updates -> validate updates",
            "Source: check-ins -> validate check-ins",
            "Source: model -> validate model",
            "Source: deltas -> validate deltas",
            "Source: control -> validate control",
            "Source: roster -> validate roster",
            "coordinate round windows",
            "aggregate blocks",
            "seal versions",
            "request checkpoints -> publish: Writer -> publish: Committer");
    Await.until(
        "the metrics are there",
        A_MOMENT,
        () ->
            !metrics.names("coordinate round windows").isEmpty()
                && !metrics.names("aggregate blocks").isEmpty());
    TreeSet<String> shown = metrics.names("coordinate round windows");
    shown.addAll(metrics.names("aggregate blocks"));
    assertThat(shown).isEqualTo(documented());
  }

  private static TreeSet<String> documented() throws IOException {
    TreeSet<String> names = new TreeSet<>();
    String page = Files.readString(METRICS_PAGE);
    ROW.matcher(page.substring(0, page.indexOf(CLIENTS)))
        .results()
        .forEach(
            row -> NAME.matcher(row.group(1)).results().forEach(name -> names.add(name.group(1))));
    return names;
  }
}
