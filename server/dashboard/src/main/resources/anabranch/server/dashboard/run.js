// SPDX-License-Identifier: Apache-2.0
// Turns the federation's page into a run's page. It is loaded with page.js, which calls it and whose helpers it uses.

globalThis.runPage = {
  run: null,

  async load() {
    const id = location.pathname.match(/(\d+)\/$/)[1];
    this.run = await d3.json(`${ROOT}runs/${id}/summary`);
    await loadResults([this.run]);
    return JSON.stringify([this.run, results.get(this.run.id)?.problem, Boolean(results.get(this.run.id)?.sites)]);
  },

  /** The job knows a site only by its check-in. The run also knows why one is absent. */
  withSiteStates(listing = {}) {
    const known = new Map((listing.rows ?? []).map(row => [row.name, row]));
    const wanted = d3.select("#client-filter").property("value").trim().toLowerCase();
    const all = Object.entries(this.run?.sites ?? {}).map(([name, { state, detail }]) => {
      const row = known.get(name);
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
    if (!run) return void d3.select("nav").property("hidden", true);
    document.title = `${titleOf(run)} · Anabranch`;
    setText(d3.select("h1"), titleOf(run));
    if (!view.offline) d3.select("#state").attr("class", stateOf(run)).text(stateOf(run));
    this.drawReason();
    this.drawButtons(run);

    const trains = run.task === "training";
    d3.selectAll(".training").property("hidden", !trains);
    d3.selectAll(".live").property("hidden", hasEnded(run));
    d3.select("#blocks").node().parentNode.hidden = !trains || !view.blocks && !d3.select("#curriculum").html();
    d3.select("#clients-title").text("Sites");
    const time = iso => iso && new Date(iso).toLocaleString();
    drawFacts(Object.entries({
      task: run.task, app: run.app, code: hasCode(run) && run.code, tags: tagsOf(run).join(" · "), from: run.from,
      "secure aggregation": run.settings["protection.kind"] === "masked"
        && (run.settings["protection.scheme"] === "between-sites" ? "masks between sites" : "unmasking servers"),
      "submitted by": run.submitter, statistics: run.statistics && `run ${run.statistics}`, submitted: time(run.submittedAt), started: time(run.startedAt), ended: time(run.endedAt),
      "best version": run.result?.bestVersion?.toString(), digest: trains && run.result?.digest,
      "Flink job": run.flink?.state, "Flink's last exception": run.flink?.exception?.split("\n")[0],
    }).filter(([, value]) => value));
    d3.select("#settings").property("hidden", false);
    fillTerms(d3.select("#settings dl"), Object.entries(run.settings).filter(([key]) => key !== "training.extra"));
    drawResults(trains ? [] : [run]);
  },

  drawReason() {
    if (!this.run) return;
    const parts = [details(this.run), this.outlook(this.run)];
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
    d3.select("#pause").property("disabled", !isRunning || view.now?.state !== "RUNNING" || isEnding);
    d3.select("#resume").property("disabled", !isPaused && !isEnding && !isResumable(run));
    d3.selectAll("#rollback, #finish").property("hidden", !trains).property("disabled", !isRunning);
    d3.select("#stop").property("hidden", false).property("disabled", hasEnded(run) && !isResumable(run));
    d3.select("#download").property("hidden", !trains)
      .property("disabled", hasEnded(run) ? !run.models.includes("final") : !view.download?.available);
    d3.select("#download-best").property("hidden", !run.models.includes("best"));
    d3.select("#download-average").property("hidden", !run.models.includes("average"));
    if (!trains) d3.select("#download-note").text(null);
    // Only a researcher's summary has this field.
    if ("isOwn" in run) {
      d3.selectAll("#pause, #rollback, #finish").property("hidden", true);
      d3.selectAll("#stop, #resume").property("hidden", !run.isOwn);
      d3.select("#resume").property("disabled", !isPaused && !isResumable(run));
    }
  },
};
