// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.message.Enrolment;
import anabranch.protocol.message.RejectedRecord;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.message.RunStatus;
import anabranch.protocol.message.SiteNotice;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The JSON records that release 42278f1d wrote, and what later releases may make of them. */
class ReleasedJsonRecordsTest {

  private static final Map<String, Function<byte[], Object>> DECODERS =
      Map.of(
          "RoundReport", JsonRecords::decodeRoundReport,
          "RejectedRecord", JsonRecords::decodeRejectedRecord,
          "Enrolment", JsonRecords::decodeEnrolment);

  /** A fixture with further fields at its start. */
  private static byte[] released(String name, String fields) throws IOException {
    String json = Files.readString(Path.of("src/test/resources/releases/42278f1d", name + ".json"));
    return ("{" + fields + json.substring(1)).getBytes(StandardCharsets.UTF_8);
  }

  @Test
  void recordsKeepTheirValues() throws IOException {
    RoundReport report = JsonRecords.decodeRoundReport(released("RoundReport", ""));
    RejectedRecord rejected = JsonRecords.decodeRejectedRecord(released("RejectedRecord", ""));
    Enrolment enrolment = JsonRecords.decodeEnrolment(released("Enrolment", ""));

    assertThat(report.round()).isEqualTo(41);
    assertThat(report.plan().planId()).isEqualTo(-8_123_456_789_012_345_677L);
    assertThat(report.contributions()).extracting("clientId").containsExactly("anna");
    assertThat(report.total().received()).isEqualTo(28);
    assertThat(rejected.reason()).isEqualTo("PADDING");
    assertThat(rejected.recordOffset()).isEqualTo(99);
    assertThat(enrolment.key().toHex()).isEqualTo("ab".repeat(32));
    assertThat(enrolment.revokedAt().toEpochMilli()).isEqualTo(1_700_000_500_250L);
    assertThat(enrolment.maxSamples()).isNull();
  }

  @Test
  void deliveriesAndProgressKeepTheirValues() throws IOException {
    Path folder = Path.of("src/test/resources/releases/e7bd7edc");
    RoundReport report =
        JsonRecords.decodeRoundReport(Files.readAllBytes(folder.resolve("RoundReport.json")));
    byte[] progress = Files.readAllBytes(folder.resolve("RoundProgress.json"));

    assertThat(report.failure())
        .contains("1 delivered (anna), 1 rejected or skipped (bert), 1 missing (carl)");
    assertThat(report.aggregation().optimizer()).isEqualTo("sgd(learning-rate=1)");
    assertThat(JsonRecords.decodeRoundProgress(progress).deliveries())
        .isEqualTo(report.deliveries());
  }

  @Test
  void announcementHeadersKeepTheirValues() throws IOException {
    Path folder = Path.of("src/test/resources/releases/c8978de5");
    byte[] status = Files.readAllBytes(folder.resolve("anabranch-status.json"));
    byte[] notices = Files.readAllBytes(folder.resolve("anabranch-notices.json"));
    RunStatus paused =
        new RunStatus(
            RunStatus.Reason.OPERATOR,
            3,
            0,
            true,
            false,
            2,
            RunCommand.Action.ROLLBACK,
            "version 9 is not kept");
    var conflict = new SiteNotice.Conflict(List.of(0, 2), "age");
    List<SiteNotice> told =
        List.of(
            new SiteNotice(4, "north", SiteNotice.Kind.SKIPPED, "no data"),
            new SiteNotice(
                4, "south", SiteNotice.Kind.REJECTED, "other columns", "NOT_FINITE", conflict));

    assertThat(JsonRecords.decodeRunStatus(status)).isEqualTo(paused);
    assertThat(JsonRecords.decodeNotices(notices)).isEqualTo(told);
    assertThat(JsonRecords.encode(paused)).isEqualTo(status);
    assertThat(JsonRecords.encodeNotices(told)).isEqualTo(notices);
  }

  @Test
  void partialNetworkIsReadAndAbsentInEarlierReports() throws IOException {
    Path releases = Path.of("src/test/resources/releases");

    assertThat(List.of("786e65dc", "e7bd7edc"))
        .map(commit ->
            JsonRecords.decodeRoundReport(
                    Files.readAllBytes(releases.resolve(commit + "/RoundReport.json")))
                .plan()
                .partialNetwork())
        .containsExactly(true, false);
  }

  @ParameterizedTest
  @ValueSource(strings = {"RoundReport", "RejectedRecord", "Enrolment"})
  void addedFieldIsIgnoredButANewerFormatIsRefused(String name) throws IOException {
    Function<byte[], Object> decoder = DECODERS.get(name);
    byte[] newer = released(name, "\"format\":2,");

    assertThat(decoder.apply(released(name, "\"format\":1,\"more\":[1],")))
        .isEqualTo(decoder.apply(released(name, "")));
    assertThatThrownBy(() -> decoder.apply(newer))
        .isInstanceOf(UnreadableRecordException.class)
        .hasMessageContaining("newer release (format 2");
  }
}
