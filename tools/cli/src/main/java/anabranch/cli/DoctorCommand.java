// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.cli.doctor.Doctor;
import anabranch.cli.doctor.Examination;
import anabranch.cli.doctor.Finding;
import anabranch.cli.doctor.Status;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code anabranch doctor}. */
@Command(
    name = "doctor",
    description = {
      "Check Kafka and Flink for problems that would fail or stall the job, or lose" + " data.",
      "Prints one line per check and exits with status 1 if any fails. Writes to none"
          + " of the federation's topics. With --flink, runs a short job in all free slots."
    })
final class DoctorCommand implements Callable<Integer> {

  private static final ObjectMapper JSON = new ObjectMapper();

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;

  @Option(
      names = "--flink",
      paramLabel = "URL",
      description =
          "REST address of the Flink cluster, such as http://localhost:8081. Without it,"
              + " Flink is not checked.")
  private String flink;

  @Mixin private FlinkOptions access;

  @Option(
      names = {"-p", "--parallelism"},
      paramLabel = "N",
      description = "Planned job parallelism (default: the cluster's default).")
  private Integer parallelism;

  @Option(
      names = "--job-jar",
      paramLabel = "FILE",
      description = "Job jar to submit (default: the one that 'anabranch jar' writes).")
  private Path jobJar;

  @Option(names = "--json", description = "Print all findings as a JSON object on the last line.")
  private boolean json;

  @Override
  public Integer call() throws ConfigException, JsonProcessingException {
    FederationConfig config = options.load();
    PrintWriter out = spec.commandLine().getOut();
    List<Finding> findings;
    try (Examination examination =
        new Examination(
            config,
            FederationTopics.table(config),
            access.client(flink),
            jobJar == null ? JobJar.find() : jobJar,
            parallelism == null ? OptionalInt.empty() : OptionalInt.of(parallelism))) {
      findings = Doctor.examine(examination, finding -> print(finding, out));
    }
    boolean failed = findings.stream().anyMatch(f -> f.status() == Status.FAILED);
    if (json) {
      out.println(JSON.writeValueAsString(report(config.federation(), failed, findings)));
      out.flush();
    }
    return failed ? 1 : 0;
  }

  private static void print(Finding finding, PrintWriter out) {
    String advice = finding.advice().isEmpty() ? "" : " -> " + finding.advice();
    out.printf(
        "%-11s  %-18s  %s%s%n", finding.status().word(), finding.check(), finding.found(), advice);
    out.flush();
  }

  private static Map<String, Object> report(
      String federation, boolean failed, List<Finding> findings) {
    Map<String, Object> report = new LinkedHashMap<>();
    report.put("federation", federation);
    report.put("failed", failed);
    report.put("checks", findings.stream().map(DoctorCommand::entry).toList());
    return report;
  }

  private static Map<String, String> entry(Finding finding) {
    Map<String, String> entry = new LinkedHashMap<>();
    entry.put("check", finding.check());
    entry.put("status", finding.status().word());
    entry.put("found", finding.found());
    entry.put("advice", finding.advice());
    return entry;
  }
}
