// SPDX-License-Identifier: Apache-2.0
// Turns the federation's page into a run's page. It is loaded with page.js, which calls it and whose helpers it uses.

/** Those that mean something in a run that trains no model. */
const COMMON_SETTINGS = /^(protection\.(kind|scheme)|cohort\.(size|min-available)|round\.(quorum|deadline|max-deadline)|training\.extra\..*)$/;

/** A damaged question must not hide the rest of the page. */
function unreadable(problem) {
  if (problem instanceof Refusal) return { "cannot be shown": problem.message };
  throw problem;
}

function protectionOf({ settings }) {
  if (settings["protection.kind"] !== "masked") return "none";
  return settings["protection.scheme"] === "between-sites" ? "masks between sites" : "unmasking servers";
}

/** As `evaluations_of` in the Python package: a training run's final model beside its baselines. */
async function loadBaselines(run) {
  const labels = ["final", "alone", "tuned"].map(name => `${run.id}:${name}`);
  const found = (await d3.json(`${ROOT}runs/overview`)).runs.filter(each =>
    each.task === "evaluation" && each.state === "FINISHED" && each.code === run.code && labels.includes(each.from));
  await loadResults(found);
  const sitesOf = each => results.get(each?.id)?.sites?.join(), sites = sitesOf(found.findLast(each => each.from !== labels[0]));
  return sites ? labels.flatMap(label => found.findLast(each => each.from === label && sitesOf(each) === sites) ?? []) : [];
}

globalThis.runPage = {
  baselines: [],
  run: null,
  question: null,

  async load() {
    const id = location.pathname.match(/(\d+)\/$/)[1];
    this.run = await d3.json(`${ROOT}runs/${id}/summary`);
    if (this.run.task !== "training") this.question ??= await d3.json(`${ROOT}runs/${id}/question`).catch(unreadable);
    await loadResults([this.run]);
    if (this.run.task === "training" && this.run.endedAt) this.baselines = await loadBaselines(this.run);
    return JSON.stringify([this.run, this.baselines, results.get(this.run.id)?.problem, isDecoded(this.run)]);
  },

  /** The job knows a site only by its check-in. The run also knows why one is absent. */
  withSiteStates(listing = {}) {
    const known = new Map((listing.rows ?? []).map(row => [row.name, row]));
    const wanted = d3.select("#client-filter").property("value").trim().toLowerCase();
    const all = Object.entries(this.run?.sites ?? {}).map(([name, { state, detail }]) => {
      const row = known.get(name), awaited = this.run.round?.waitingFor;
      // The job would call a site that has gone silent "working".
      if (state === "running" && awaited && Object.hasOwn(awaited, name)) return { ...row, name, status: "awaited", detail: awaited[name] };
      return row && state === "running" && !detail && !["left", "never joined"].includes(row.status) ? row
        : { ...row, name, status: state, detail };
    });
    const rows = d3.sort(all.filter(row => `${row.name} ${row.status}`.toLowerCase().includes(wanted)),
      row => WILLING.includes(row.status) || known.get(row.name) === row, row => row.name);
    return { rows, counts: Object.fromEntries(d3.rollup(all, some => some.length, row => row.status)) };
  },

  draw() {
    const { run } = this;
    d3.select("#runs").attr("href", `${ROOT}runs${location.hash}`).property("hidden", false).text("All runs");
    if (!run) return void d3.selectAll("nav, main").property("hidden", true);
    document.title = `${titleOf(run)} · Anabranch`;
    setText(d3.select("h1"), titleOf(run));
    if (!view.offline && !view.isLocked) d3.select("#state").attr("class", toneOf(run)).text(stateOf(run) + (run.resultError ? ", no result" : ""));
    drawNotice(run);
    this.drawButtons(run);
    this.drawPanels(run);
    this.drawSummary(run);
    drawResults(run.task === "training" ? this.baselines : [run]);
  },

  /** Shows only those that have content for this kind of run, in its state. */
  drawPanels(run) {
    const hasTrained = run.task === "training" && view.rounds.length > 0;
    const hasStages = view.rounds.some(round => round.stage > 1 || round.plan?.lambda || round.plan?.gamma);
    d3.selectAll(".training").property("hidden", !hasTrained);
    d3.select("#learning").property("hidden", !hasTrained || !latestMetrics().size);
    d3.select("#blocks").node().parentNode.hidden = !(isTraining() && view.blocks || hasTrained && hasStages);
    d3.select("#clients-title").text("Sites");
    const asked = run.task === "evaluation" ? [["evaluates the model", run.from]] : questionTerms(this.question ?? {});
    fillTerms(d3.select("#question").property("hidden", !asked.length).select("dl"), asked);
  },

  drawSummary(run) {
    const trains = run.task === "training", time = iso => iso && dateAndTime(iso);
    drawFacts(Object.entries({
      task: run.task, app: (trains || hasCode(run)) && run.app, code: hasCode(run) && run.code, tags: tagsOf(run).join(" · "),
      from: trains && run.from, "secure aggregation": protectionOf(run), "noise added by": run.settings["noise.by"]?.replace(/^none$/, ""),
      encoding: run.encodingChoice, advice: view.rounds.map(round => round.warnings?.["slow-transfers"]).findLast(Boolean),
      "submitted by": run.submitter, statistics: run.statistics && `run ${run.statistics}`,
      submitted: time(run.submittedAt), started: time(run.startedAt), ended: time(run.endedAt),
      "best version": trains && run.result?.bestVersion?.toString(), digest: trains && run.result?.digest,
      "Flink job": run.flink?.state, "Flink's last exception": run.state !== "FINISHED" && run.flink?.exception?.split("\n")[0],
    }).filter(([, value]) => value));
    d3.select("#settings").property("hidden", false);
    fillTerms(d3.select("#settings dl"),
      Object.entries(run.settings).filter(([key]) => trains ? key !== "training.extra" : COMMON_SETTINGS.test(key)));
  },

  drawReason() {
    if (!this.run) return;
    const parts = noticeOf(this.run) ? [dataChanges(this.run)] : [details(this.run), this.outlook(this.run)];
    setText(d3.select("#reason"), view.trouble ?? parts.filter(Boolean).join("; "));
  },

  /** What follows the open round. A hanging site can delay that for long. */
  outlook(run) {
    const verb = run.state === "RUNNING" && view.now?.state === "RUNNING" && view.now.outlook;
    return verb ? `it ${verb} after this round` : "";
  },

  drawButtons(run) {
    const isRunning = run.state === "RUNNING", trains = run.task === "training";
    // A paused run may have given its slot to another, and then waits in the queue.
    const isPaused = stateOf(run) === "paused" || !hasEnded(run) && view.now?.state === "PAUSED";
    const isEnding = Boolean(this.outlook(run));
    // Only a researcher's summary has this field.
    const isOperator = !("isOwn" in run), steers = isOperator && isRunning;
    const resumes = isPaused || isResumable(run);
    const hasModel = hasEnded(run) ? run.models.includes("final") : isRunning || view.rounds.length > 0;
    d3.select("#pause").property("hidden", !steers).property("disabled", view.now?.state !== "RUNNING" || isEnding);
    d3.select("#resume").property("hidden", !steers && !(resumes && mayChange(run))).property("disabled", !resumes && !isEnding);
    d3.selectAll("#rollback, #finish").property("hidden", !steers || !trains).property("disabled", false);
    d3.select("#stop").property("hidden", !mayChange(run) || hasEnded(run) && !isResumable(run));
    d3.select("#download").property("hidden", !trains || !hasModel).property("disabled", !hasEnded(run) && !view.download?.available);
    d3.select("#download-best").property("hidden", !run.models.includes("best"));
    d3.select("#download-average").property("hidden", !run.models.includes("average"));
    if (!trains || !hasModel) d3.select("#download-note").text(null);
  },
};
