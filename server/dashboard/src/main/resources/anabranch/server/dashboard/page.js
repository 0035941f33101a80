// SPDX-License-Identifier: Apache-2.0
// Names and notes come from clients: they are only ever set as text.

const ENDS = ["folded", "late", "surplus", "duplicate", "rejected", "expired", "open"];
const ALONE = "Thin lines: local-only training. Shaded: mean gain from federating.";
const LOOK_MILLIS = 700;
/** An error stays at least this long, so that it can be read. */
const READING_MILLIS = 5000;
const MOST_METRICS = 100, MOST_LINES = 20;
const BOOKKEEPING = /^(seconds|steps|heldOutSamples|peakMemoryBytes|similarity|nhsic.*|alone[A-Z].*)$/;

const count = d3.format(",");
const bytes = n => d3.format(".3~s")(n).replace(/[kMGT]?$/, " $&B");
const words = name => name.toLowerCase().replaceAll("_", " ");
const measured = points => points.filter(([, y]) => y != null);
const frozen = JSON.parse(d3.select("#frozen").text());
const members = globalThis.runPage ? "sites" : "clients";
let view = frozen ?? { rounds: [], clients: {} };
let chosenMetric = null;
/** The button whose command is on its way, or the state in which the last one failed. */
let command = {};

/** Fills an element with one child for each [figure, caption, class]. */
function tiles(parent, rows, tag = "div") {
  const all = d3.select(parent).selectChildren().data(rows)
    .join(enter => enter.append(tag).html("<b></b><small></small>")).attr("class", row => row[2]);
  all.select("b").text(row => row[0]);
  all.select("small").text(row => row[1]);
  return all;
}

/** Draws lines {name, points, colour, thin, labelled}, and shades between [x, y, y] of `gain`. Each of the `marks` is [x, text]. */
function plot(id, height, lines, format, xLabel, gain = [], marks = []) {
  const svg = d3.select(id).attr("height", height).html("");
  const points = lines.flatMap(line => line.points);
  if (!points.length) return;
  const [left, bottom] = [svg.append("g"), svg.append("g")];
  const right = svg.node().clientWidth - (lines[0].labelled ? 84 : 8);
  const [low, high] = d3.extent(points, point => point[1]);
  // Without a margin, noise would fill the axis.
  const margin = Math.max(0, (Math.min(0.05, Math.max(-low, high) / 10) || 0.05) - (high - low)) / 2;
  const y = d3.scaleLinear([low - margin, high + margin], [height - 40, 8]).nice(5);
  const tickText = value => format(value).endsWith("%") ? `${plainNumber(100 * value)}%` : plainNumber(value);
  const inset = 12 + 7.5 * d3.max(y.ticks(5), value => tickText(value).length);
  const x = d3.scaleLinear(d3.extent([...points, ...marks], point => point[0]), [inset, right]);
  left.attr("transform", `translate(${inset})`).call(d3.axisLeft(y).ticks(5).tickFormat(tickText).tickSize(inset - right));
  bottom.attr("transform", `translate(0,${height - 36})`)
    .call(d3.axisBottom(x).tickValues(x.ticks(Math.min(6, right / 80)).filter(Number.isInteger)).tickFormat(count).tickSize(0));
  svg.append("text").attr("x", (inset + right) / 2).attr("y", height - 4).attr("text-anchor", "middle").attr("fill", "currentColor").text(xLabel);
  svg.append("path").attr("d", d3.area(p => x(p[0]), p => y(p[1]), p => y(p[2]))(gain))
    .style("fill", "var(--river)").style("opacity", 0.16);
  marks.forEach(([at, text], i) => {
    const mark = svg.append("g").attr("class", "mark").attr("transform", `translate(${x(at)})`), isLeft = x(at) < (inset + right) / 2;
    mark.append("line").attr("y1", 8).attr("y2", height - 40).attr("stroke-dasharray", "4 3").style("stroke", "var(--warn)");
    mark.append("text").attr("x", isLeft ? 5 : -5).attr("y", height - 46 - 14 * (i % 3)).attr("text-anchor", isLeft ? "start" : "end")
      .style("fill", "var(--warn)").text(text);
  });
  lines.forEach((line, i) => {
    const colour = `var(--${line.colour})`;
    svg.append("path").attr("d", d3.line(p => x(p[0]), p => y(p[1]))(line.points))
      .attr("style", `fill: none; stroke: ${colour}; stroke-linejoin: round`)
      .style("stroke-width", line.thin ? 1 : 2.5).style("opacity", line.thin ? 0.5 : 1).append("title").text(line.name);
    svg.append("g").selectAll().data(line.thin ? [] : line.points.slice(-60)).join("circle")
      .attr("cx", p => x(p[0])).attr("cy", p => y(p[1])).attr("r", 3).style("fill", colour)
      .append("title").text(p => `${line.name} at ${p[0]}: ${format(p[1])}`);
    if (line.labelled) svg.append("text").attr("x", right + 10).attr("y", 16 + 18 * i).style("fill", colour).text(line.name);
  });
}

const has = (report, metric) => Object.hasOwn(report.metrics, metric);
/** A run's status has all of them, also once its topics are gone. The view may have the newest one sooner. */
const rollbacks = () => d3.sort(new Map([...globalThis.runPage?.run?.rollbacks ?? [], ...view.rollbacks ?? []]
  .map(each => [each.version, each])).values(), each => each.version);
const lastOf = metric => lastScore(view.rounds.filter(round => has(round, metric)).map(round => scoreIn(round, metric)), rollbacks());
const metricName = key => MEASURES.get(key) ?? key;

function metricFormat(key) {
  const known = key === undefined || MEASURES.has(key);
  const name = key === undefined ? view.tested.name : metricName(key);
  return d3.format(!known ? ".4~g" : name.endsWith("accuracy") ? ".1%" : ".3f");
}

/** The newest mean of each metric, by name. */
function latestMetrics() {
  const latest = new Map(view.rounds.flatMap(round => Object.entries(round.metrics)));
  return new Map(d3.sort(latest, ([key]) => key).slice(0, MOST_METRICS));
}

const scoreText = (score, format) => score ? format(score.value) : "–";

function drawMetrics(shown) {
  d3.select("#metrics").selectChildren().data(latestMetrics()).join("button")
    .attr("aria-pressed", ([key]) => key === shown)
    .text(([key]) => `${metricName(key)} ${scoreText(lastOf(key), metricFormat(key))}`)
    .on("click", (event, [key]) => {
      chosenMetric = key === chosenMetric ? null : key;
      draw();
    });
}

/** What the model is judged by: its name, the federation's points, and those of each client. */
function learning() {
  if (view.tested && chosenMetric === null) {
    const points = Object.entries(view.tested.scores).map(([version, score]) => [+version, score]);
    const own = Object.entries(view.alone ?? {}).map(([name, scores]) =>
      [name, scores.map((score, i) => [(i + 1) * points.at(-1)[0] / scores.length, score])]);
    const together = d3.scaleLinear(points.map(p => p[0]), points.map(p => p[1]));
    const gain = (own[0]?.[1] ?? []).map(([x], i) => {
      const mean = d3.mean(own, ([, line]) => line[i][1]);
      return [x, mean, Math.max(mean, together(x))];
    });
    const last = lastScore(points.map(([version, value]) => ({ value, version, isOfVersion: true })), rollbacks());
    return { name: view.tested.name, points, last, own, gain, legend: `On test data, by model version. ${own.length ? ALONE : ""}` };
  }
  // Under masks, a round has a metric's mean without the value of any site.
  const masked = round => Object.fromEntries(Object.entries(round.metrics ?? {}).filter(([each]) => !round.contributions.some(c => has(c, each))));
  // By a third of the updates at least, so that no single one decides.
  const reported = view.rounds.flatMap(round => round.contributions.length
    ? round.contributions.map(c => ({ metrics: { ...masked(round), ...c.metrics } })) : round.counted ? [round] : []);
  const key = chosenMetric ?? globalThis.runPage?.run?.score?.metric ?? [...MEASURES.keys(), ...latestMetrics().keys()]
    .find(each => !BOOKKEEPING.test(each) && d3.mean(reported, one => has(one, each)) >= 1 / 3) ?? "heldOutAccuracy";
  const name = metricName(key);
  const version = round => round.modelVersion - (round.outcome === "COMPLETED");
  // An evaluation has asked more clients than the round that trains on from the same version.
  const rounds = [...d3.rollup(view.rounds.filter(round => has(round, key)),
    all => all.findLast(round => round.outcome === "EVALUATED") ?? all[0], version).values()];
  const ofClients = metric => d3.groups(measured(rounds.flatMap(round =>
    round.contributions.map(c => [version(round), has(c, metric) ? c.metrics[metric] : null, c.clientId]))), point => point[2]);
  const points = rounds.map(round => [version(round), round.metrics[key]]);
  const alone = `alone${key.replace("heldOut", "")}`;
  // Sites differ in how hard their samples are, so only those count that tell both.
  const gain = rounds.flatMap(round => {
    const both = round.contributions.filter(c => has(c, key) && has(c, alone));
    const mean = d3.sum(both, c => (c.weight || 1) * (c.metrics[key] - c.metrics[alone])) / d3.sum(both, c => c.weight || 1);
    return both.length ? [[version(round), round.metrics[key] - Math.max(0, mean), round.metrics[key]]] : [];
  });
  const partial = [...new Set(rounds.filter(round => round.plan?.partialNetwork).map(round => round.stage))];
  const caveat = partial.length ? ` Points of stage ${partial.join(", ")} describe a partial network, not the model.` : "";
  const legend = !points.length ? `The ${members} have reported no metric yet.`
    : `Reported by ${members}, by model version. ${gain.length ? ALONE : ofClients(key).length ? `Thin lines: individual ${members}.` : ""}${caveat}`;
  const own = ofClients(gain.length ? alone : key);
  const last = lastScore(rounds.map(round => scoreIn(round, key)), rollbacks());
  return { key, name, points, last, own: own.slice(0, MOST_LINES), gain, legend: [legend, ...omissions(own.length)].join(" ") };
}

/** Says what the chart leaves out. */
function omissions(lines) {
  const metrics = new Set(view.rounds.flatMap(round => Object.keys(round.metrics))).size;
  const first = view.rounds[0]?.round;
  return [
    first > 1 && `Rounds before ${count(first)} are not shown.`,
    lines > MOST_LINES && `Only ${MOST_LINES} of ${count(lines)} sites have a line.`,
    metrics > MOST_METRICS && `Only ${MOST_METRICS} of ${count(metrics)} metrics are listed.`,
  ].filter(Boolean);
}

function drawLearning({ name, points, last, own, gain, legend }, format) {
  const marks = rollbacks().filter(each => each.version >= points[0]?.[0]);
  // Until the next round, the restored weights have only their earlier score.
  const restored = last?.isOfVersion && last.version > points.at(-1)[0] ? [[last.version, last.value]] : [];
  d3.select("#curve-title").text(gain.length ? `Federated and local-only ${name}` : `Model ${name}`);
  d3.select("#legend").text([legend, ...marks.map(each => `Version ${each.version} is a rollback to ${restoredName(each)}.`)].join(" "));
  plot("#curve", 300, [...own.map(([client, line]) => ({ name: client, points: line, colour: "soft", thin: true })),
    { name, points: [...points, ...restored], colour: "river" }], format, "model version", gain,
  marks.map(each => [each.version, `rollback to ${restoredName(each)}`]));
}

function drawBlocks(plan, last) {
  const trained = plan.trained ?? last?.plan?.trainedBlocks ?? [];
  tiles("#blocks", (view.blocks ?? []).map((block, i) => [block.name, count(block.size), trained.includes(i) ? "trained" : null]));
  const trainings = view.rounds.filter(round => round.plan?.trainedBlocks.length);
  const staged = view.rounds.some(round => round.stage > 1 || round.plan?.lambda || round.plan?.gamma);
  d3.select("#stage").text(!plan.round ? "Highlighted: trained in the last round."
    : !trained.length ? `Round ${plan.round} evaluates the model.` : `Highlighted: trained in round ${plan.round}`
    + (staged ? `, stage ${plan.stage}, λ ${plan.lambda.toFixed(2)}, γ ${plan.gamma.toFixed(2)}.` : "."));
  plot("#curriculum", 170, !staged ? [] : [
    ["λ", "river", round => round.plan.lambda], ["γ", "warn", round => round.plan.gamma],
    ["nHSIC(X; Z)", "other", round => round.metrics.nhsicX], ["nHSIC(Y; Z)", "soft", round => round.metrics.nhsicY],
  ].map(([name, colour, of]) => ({
    name, colour, labelled: true, points: measured(trainings.slice(-60).map(round => [round.round, of(round)])),
  })), d3.format(".2f"), "round");
}

function drawLedger(total) {
  const balances = (total.received ?? 0) === d3.sum(ENDS, end => total[end]);
  tiles("#ledger", [[count(total.received ?? 0), "received"],
    ...ENDS.map((end, i) => [`${i ? "+" : "="} ${count(total[end] ?? 0)}`, end === "folded" ? "aggregated" : end, total[end] ? null : "zero"]),
    balances ? ["✓", "balanced", "good"] : ["✗", "not balanced", "bad"]]);
}

function receipts(round) {
  const counted = round.contributions.map(c => c.clientId);
  return [round.advice, noteOf(round),
    ...round.contributions.map(c => `${c.clientId}: aggregated, ${c.weight ? `weight ${count(c.weight)}, ` : ""}${bytes(c.payloadBytes)}`),
    ...round.deliveries
      ? groupsOf(round.deliveries, "missing").filter(group => group.key !== "delivered" || !round.counted)
        .map(group => `${group.title}: ${group.names}`)
      : round.cohort.clientIds.filter(name => !counted.includes(name)).map(name => `${name}: selected, not aggregated`),
  ].filter(Boolean).join("\n");
}

function drawRounds() {
  d3.select("#rounds").selectChildren().data(d3.reverse(view.rounds), round => round.round).join(enter => {
    const details = enter.append("details").property("open", round => !!round.advice);
    details.append("summary").classed("bad", round => !!round.advice).text(round =>
      `Round ${round.round} · ${words(round.outcome)} · ${round.counted || (round.deliveries?.delivered.count ?? 0)} of ${round.drawn} ${members} · `
      + `${((new Date(round.timing.closedAt) - new Date(round.timing.openedAt)) / 1000).toFixed(1)} s`);
    details.append("p").text(receipts);
    return details;
  });
}

/** The ε of a report with what it rests on; null if the report has none. */
function privacyTile(report) {
  const status = report?.privacy?.status ?? "unverified";
  if (status === "withdrawn") return ["–", "ε withdrawn"];
  if (report?.epsilon == null) return null;
  return [report.epsilon.toFixed(2), status === "enforced" ? "ε spent" : `ε spent, ${status}`];
}

function drawFacts(pairs) {
  d3.select("#facts").call(fillTerms, pairs).node().parentNode.hidden = !pairs.length;
}

function draw() {
  const last = view.rounds.at(-1);
  const now = frozen ? { state: "FINISHED", plan: {}, version: last?.modelVersion }
    : view.now ?? { state: "WAITING", reason: "The federation has no model yet.", plan: {}, version: last?.modelVersion };
  const state = view.offline ? "unreachable" : view.trouble ? "error"
    : now.state === "RUNNING" && !now.plan.round ? "waiting" : words(now.state);
  document.title = [view.federation, "Anabranch"].filter(Boolean).join(" · ");
  d3.select("#runs").attr("href", `runs${location.hash}`).property("hidden", !!frozen || view.hasRuns === undefined);
  d3.select("h1").text(view.federation);
  d3.select("#state").attr("class", state).text(state);
  d3.select("#reason").text(view.trouble ?? now.reason);
  d3.select("nav").property("hidden", !!frozen || !location.hash);
  d3.select("#download").property("disabled", !view.download?.available);
  d3.select("#download-note").text(frozen || !location.hash ? null : view.download?.note);
  d3.select("#pause").property("disabled", now.state !== "RUNNING");
  d3.select("#finish").property("disabled", now.state === "FINISHED");

  // A plot takes its width from the panels that are shown.
  d3.select("main").property("hidden", false);
  globalThis.runPage?.draw();
  drawStatus();

  const curve = learning();
  const format = metricFormat(curve.key);
  const [sent, dense] = ["payloadBytes", "denseBytes"].map(key => d3.sum(view.rounds, round => round.traffic[key]));
  // A rollback publishes a version without a report.
  const version = d3.max([globalThis.runPage?.run?.result?.version, now.version, rollbacks().at(-1)?.version, 0]);
  const rollback = rollbacks().find(each => each.version === version);
  tiles("#figures", [
    [scoreText(curve.last, format), curve.name + (curve.last?.isOfVersion ? ` of version ${count(curve.last.version)}` : "")],
    [count(version), rollback ? `version, restored from ${restoredName(rollback)}` : "version"],
    [count(last?.cohort.eligible ?? Object.keys(view.clients).length), members],
    privacyTile(last) ?? [sent ? `${(dense / sent).toFixed(1)}×` : "–", "compression"],
  ]);
  tiles("#bytes", [[bytes(sent), "sent"], [bytes(dense), "as dense float32"]])
    .style("--share", (row, i) => `${100 * [sent, dense][i] / Math.max(1, sent, dense)}%`);
  if (view.facts) drawFacts(Object.entries(view.facts));
  drawLearning(curve, format);
  drawMetrics(curve.key);
  drawBlocks(now.plan, last);
  drawLedger(last?.total ?? {});
  drawRounds();
}

async function look(before) {
  let text;
  try {
    const filter = encodeURIComponent(d3.select("#client-filter").property("value"));
    const response = await fetchWithToken(`state/${view.rounds.at(-1)?.round ?? 0}?site=${filter}`);
    text = await response.text();
    const news = JSON.parse(text);
    view = { ...news, rounds: [...view.rounds, ...news.rounds] };
    text += await globalThis.runPage?.load();
    // The first standing site or run has made the list of runs the home page.
    if (view.hasRuns && !view.now && location.pathname === ROOT) location.reload();
  } catch (problem) {
    const isLocked = view.isLocked = problem instanceof MissingToken || problem instanceof Refusal;
    if (isLocked) text = problem.message;
    view.offline = !isLocked && view.now?.state !== "FINISHED";
    view.trouble = isLocked ? problem.message : view.offline ? "The dashboard server is not responding." : null;
  }
  setTimeout(look, LOOK_MILLIS, text);
  if (text !== before) draw(); else drawStatus();
  // The cause of an error has gone once the run is in another state.
  if (Date.now() > command.failedAt + READING_MILLIS && command.state !== d3.select("#state").text()) d3.select("#answer").text("");
}

async function post(path) {
  d3.select("#answer").classed("bad", false).text("Waiting for the job …");
  const response = await fetch(path, { method: "POST", headers: authorization() });
  if (!response.ok) throw new Refusal(await textOf(response));
  return response.text();
}

/** Returns null if the operator cancels. */
async function chooseVersion() {
  const kept = (await post("versions")).split("\n").filter(Boolean), dialog = document.querySelector("#versions");
  if (!kept.length) throw new Refusal("No version is kept that could be restored.");
  d3.select("#answer").text("");
  const choice = d3.select(dialog).select("select");
  choice.selectAll("option").data(kept).join("option").text(name => name);
  dialog.returnValue = "";
  dialog.showModal();
  await new Promise(closed => dialog.addEventListener("close", closed, { once: true }));
  return dialog.returnValue ? choice.property("value") : null;
}

async function steer({ target: { id }, detail: clicks }) {
  const question = {
    finish: `Finish the run after this round?${globalThis.runPage ? "" : " Clients will exit."}`,
    stop: "Stop the run now? Its results are kept, but it cannot be resumed.",
  }[id];
  if (clicks > 1 || command.button === id || question && !confirm(question)) return;
  const state = d3.select("#state").text(), answer = d3.select("#answer");
  command = { button: id };
  try {
    const version = id === "rollback" ? await chooseVersion() : "";
    if (version !== null) await post(version ? `${id}/${version}` : id);
    answer.text("");
    command = {};
  } catch (problem) {
    answer.classed("bad", true).text(problem instanceof Refusal ? problem.message : "The server has not answered.");
    command = { state, failedAt: Date.now() };
  }
}

d3.selectAll("nav > button").on("click", steer);
d3.select("nav form").on("submit", event => { event.target.token.value = location.hash.slice(1); });
addEventListener("resize", draw);
if (frozen) draw(); else look();
