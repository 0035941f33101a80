// SPDX-License-Identifier: Apache-2.0
// What comes first on a run's page: why it has failed and what to do, or what it waits for.

const MOST_NOTED_SITES = 20;

/** Only a researcher's summary has the field. */
const mayChange = run => run.isOwn ?? true;

function continuation(run) {
  if (!isResumable(run)) return "It cannot be resumed, so submit it again.";
  const who = mayChange(run) ? "you" : run.submitter === "operator" ? "the operator" : `${run.submitter} or the operator`;
  const when = stateOf(run) === "refused" ? "If the site changes its rules instead" : "Afterwards";
  return `${when}, ${who} can resume the run.`;
}

function failureNotice(run) {
  const state = stateOf(run);
  const sites = obstacles(run).filter(([name]) => !run.reason.includes(name));
  const titles = { refused: "A site has refused this run", suspended: "This run is suspended" };
  const steps = [remedyOf(run), run.reasonCode !== "never-published" && continuation(run)];
  return {
    title: titles[state] ?? "This run has failed",
    tone: state === "refused" ? "warn" : "bad",
    terms: [["Cause", run.reason], ["What to do", steps.filter(Boolean).join("\n")], ...sites.slice(0, MOST_NOTED_SITES)],
  };
}

function queueNotice(run) {
  const sites = obstacles(run), more = sites.length - MOST_NOTED_SITES;
  // That reason only repeats the sites.
  const reason = run.reasonCode === "awaiting-sites" && sites.length ? "" : run.reason || "it starts in a moment";
  return {
    title: "What this run waits for", tone: "warn",
    terms: [["Reason", reason], ...sites.slice(0, MOST_NOTED_SITES), ["Also", more > 0 && `${more} more sites`],
      ["What to do", remedyOf(run)]],
  };
}

/** As {title, tone, terms}; null if all is well. */
function noticeOf(run) {
  if (missingResult(run)) {
    const remedy = run.resultRemedy ?? "Correct that, and submit the analysis again.";
    return { title: "This run has no result", tone: "bad", terms: [["Cause", missingResult(run)], ["What to do", remedy]] };
  }
  if (run.state === "FAILED") return failureNotice(run);
  if (!hasEnded(run) && (run.problem || run.reasonCode === "job-failing")) {
    return { title: "An error holds up this run", tone: "bad", terms: [["Cause", run.problem || run.reason], ["What to do", remedyOf(run)]] };
  }
  const needsSites = run.state === "RUNNING" && !run.paused && remedyOf(run);
  return needsSites || ["SUBMITTING", "QUEUED"].includes(run.state) ? queueNotice(run) : null;
}

function drawNotice(run) {
  const notice = noticeOf(run), section = d3.select("#notice").property("hidden", !notice).attr("class", `wide ${notice?.tone}`);
  setText(section.select("h2"), notice?.title);
  fillTerms(section.select("dl"), notice?.terms.filter(([, text]) => text) ?? []);
}
