// SPDX-License-Identifier: Apache-2.0
// Puts a run's status into words, for the home page and the run's own page.

const MOST_SITES = 5;
const WILLING = ["ready", "running", "finished", "stopped", "left out"];
/** The SHA-256 of the empty archive of a run without an app. */
const NO_CODE = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

const color = index => d3.schemeTableau10[index % 10];
/** Whether it is suspended or refused, and still has its checkpoint. */
const isResumable = run => run.state === "FAILED" && Boolean(run.resumableUntil);
const hasEnded = run => ["FINISHED", "STOPPED", "FAILED"].includes(run.state);
/** A status that release 0.4 or earlier has written has no phase. */
const stateOf = run => run.phase ?? (isResumable(run) ? "suspended" : run.paused ? "paused" : run.state.toLowerCase());
/** The class that colors its state. */
const toneOf = run => run.resultError ? "failed" : stateOf(run);
/** Why a run that has come to its end has no result: its analysis has failed, or its file is damaged. */
const missingResult = run => run.reasonCode === "no-result" ? run.reason : run.resultError;
const isSuspended = run => stateOf(run) === "suspended";
const hasCode = run => run.code !== NO_CODE;
const titleOf = run => `Run ${run.id}: ${nameOf(run)}`;
const tagsOf = run => Object.entries(run.tags ?? {}).map(([key, value]) => value ? `${key}=${value}` : key);
const pageOf = id => `${ROOT}run/${id}/${location.hash}`;

/** Without a name of its own, the `app` of statistics is their dataset, and that of an evaluation is the model's. */
function nameOf({ name, task, app, from }) {
  if (name) return name;
  if (task === "evaluation") return `evaluation of ${from?.replace(/^(\d+)(:final)?(?=$|:)/, "run $1") ?? app}`;
  return task === "statistics" ? `statistics of ${app}` : app;
}

/** For a site that waits for its administrator, by its code. */
const SITE_STEPS = new Map([
  ["code-approval", "approve the code"], ["analysis-approval", "approve the run"], ["key-confirmation", "confirm the keys"],
]);

/** For a failure whose status has no remedy, by reason code. */
const REMEDIES = new Map([
  ["sites-lost", "the submitter should check the run; if there is no mistake, ask these sites to correct the error"],
  ["rounds-failed", "the submitter should remove the reason for which the sites have skipped the rounds, or have been rejected"],
  ["job-failed", "the operator finds the error in the output of the server or of Flink, and has to correct it"],
]);

const sentence = text => `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;

/** Who has to do what before the run can go on, with one sentence in each line. It is empty if nobody has to. */
function remedyOf(run) {
  const steps = [...SITE_STEPS].map(([code, step]) => [step, Object.keys(run.sites).filter(name => run.sites[name].code === code)])
    .filter(([, names]) => names.length && !hasEnded(run))
    .map(([step, names]) => `ask the administrator of ${siteNames(names)} to ${step}; 'anabranch site review' there shows how`);
  const retrying = !hasEnded(run) && (run.problem || run.reasonCode === "job-failing")
    && "the server keeps trying; if the error stays, the operator has to correct it";
  return [...steps, run.remedy ?? REMEDIES.get(run.reasonCode), retrying].filter(Boolean).map(sentence).join("\n");
}

/** The sites that hold up a run, as [name, why]. */
function obstacles(run) {
  if (run.round) return Object.entries(run.round.waitingFor);
  return Object.entries(run.sites).filter(([, site]) => !WILLING.includes(site.state))
    .map(([name, { state, detail }]) => [name, state === "waiting" && detail || [state, detail].filter(Boolean).join(", ")]);
}

function openRoundOf({ round }) {
  return `round ${round.number} has been open for ${since(round.openedAt)}, and ${round.delivered} of ${round.selected} sites have delivered. It waits for:`;
}

/** The reason with its remedy. A refusal is no fault, so what to change comes first. */
function explanation(run) {
  if (run.resultError) return run.resultError;
  // Older releases have stored the job's reason, which is in the words of training.
  if (run.state === "FINISHED" && run.task !== "training") return "";
  const reason = run.problem ? `${run.problem}; retrying` : run.reason;
  return stateOf(run) === "refused" ? [run.remedy, reason].filter(Boolean).join("; cause: ") : [reason, run.remedy].filter(Boolean).join("; ");
}

const dataChanges = run => run.dataChangedAt && `the data changed during the run at ${run.dataChangedAt.join(", ")}`;

const outdatedText = run => run.outdatedAt?.length
  && `the table of ${run.outdatedAt.join(", ")} has changed since: 'anabranch run repeat ${run.id}' runs the study again`;

/** What the run waits for, or why it has ended. */
function details(run) {
  const reason = explanation(run);
  const named = obstacles(run).slice(0, MOST_SITES).map(([name, why]) => `${name} (${why})`);
  if (run.round?.waiting > named.length) named.push(`${run.round.waiting - named.length} more`);
  const round = run.round?.waiting && `round ${run.round.number} has waited ${since(run.round.openedAt)} for ${named.join(", ")}`;
  const failed = Object.entries(run.sites).filter(([, site]) => site.state === "failed" && !reason.includes(site.detail));
  const errors = d3.groups(failed, ([, site]) => site.detail)
    .map(([detail, sites]) => `${sites.map(([name]) => name).join(", ")} failed: ${detail}`);
  const hint = isSuspended(run) && "it can be resumed";
  return [round, reason, ...errors, dataChanges(run), outdatedText(run), hint].filter(Boolean).join("; ");
}
