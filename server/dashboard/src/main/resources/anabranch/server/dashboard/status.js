// SPDX-License-Identifier: Apache-2.0
// Draws the state of rounds, clients and disks. It is loaded together with page.js, and uses its helpers.
// Names and reasons come from clients: they are only ever set as text.

const FILTER_FROM = 10; // clients
const SILENT_AFTER = 3; // rounds

const ago = time => frozen ? new Date(time).toLocaleString() : `${duration(-until(time))} ago`;
/** Whether this is a federation's page, or that of a training run that is running. */
const isTraining = () => !globalThis.runPage || runPage.run?.task === "training" && runPage.run.state === "RUNNING";

/** Gives the revoked clients, which the job counts as refused, a group of their own. */
function withRevoked(deliveries) {
  const { count: refused = 0, clientIds = [] } = deliveries.refused;
  const revoked = clientIds.filter(name => deliveries.revokedIds?.includes(name));
  return {
    ...deliveries,
    refused: { count: refused - revoked.length, clientIds: clientIds.filter(name => !revoked.includes(name)) },
    revoked: { count: revoked.length, clientIds: revoked },
  };
}

/** The non-empty groups of a round's deliveries, as {key, size, title, names}. */
function groupsOf(reported, missingLabel) {
  const labels = { delivered: "delivered", incomplete: "incomplete", refused: "rejected or skipped", revoked: "revoked", missing: missingLabel };
  const deliveries = withRevoked(reported);
  const details = new Map(Object.entries(deliveries.details));
  return Object.entries(labels).filter(([key]) => deliveries[key].count).map(([key, label]) => {
    const { count: size, clientIds } = deliveries[key];
    const names = clientIds.map(name => details.has(name) ? `${name}: ${details.get(name)}` : name);
    if (size > names.length) names.push(`${count(size - names.length)} more`);
    return { key, size, title: `${count(size)} ${label}`, names: names.join(key === "refused" ? "\n" : ", ") };
  });
}

/** A report's note, without the reasons that its deliveries show. */
function noteOf(round) {
  const shown = Object.entries(round.deliveries?.details ?? {}).map(([name, detail]) => `${name}: ${detail}`);
  return (round.note ?? "").split("; ").filter(part => !shown.includes(part)).join("; ");
}

function drawRound(id, title, groups, note) {
  const section = d3.select(id).property("hidden", !title);
  setText(section.select("h2"), title);
  section.select(".bar").property("hidden", !groups.length).selectChildren().data(groups).join("div")
    .attr("class", group => group.key).style("flex", group => group.size);
  setText(section.select("dl").selectChildren().data(groups.flatMap(group => [[group.title, group.key], [group.names]]))
    .join(enter => enter.append((cell, i) => document.createElement(i % 2 ? "dd" : "dt")))
    .attr("class", cell => cell[1]), cell => cell[0]);
  setText(section.select("p"), note);
}

function drawFailedRound() {
  const last = view.rounds.findLast(round => round.outcome !== "EVALUATED");
  if (!last?.advice || globalThis.runPage?.run?.state === "FINISHED") return drawRound("#failed", null, []);
  const early = !(new Date(last.timing.closedAt) >= new Date(last.deliveries?.deadline ?? NaN));
  const closed = last.deliveries && `It closed ${early ? "before" : "at"} its deadline, ${ago(Date.parse(last.timing.closedAt))}, `
    + `with a quorum of ${count(last.cohort.quorum)}.`;
  drawRound("#failed", `Round ${last.round} failed: ${words(last.outcome)}`,
    last.deliveries ? groupsOf(last.deliveries, early ? "had not answered yet" : "missing") : [],
    [closed, last.advice, noteOf(last)].filter(Boolean).join(" "));
}

function drawOpenRound() {
  // A run without a job keeps its last plan.
  const plan = frozen || globalThis.runPage && runPage.run?.state !== "RUNNING" ? null : view.now?.plan;
  if (!plan?.round) return drawRound("#open", null, []);
  const progress = view.progress?.planId === plan.planId ? view.progress : null;
  // The job reports no progress in a round's first second.
  const deliveries = progress?.deliveries ?? {
    delivered: {}, incomplete: {}, refused: {}, details: {},
    missing: { count: plan.cohort.length, clientIds: plan.cohort.slice(0, 20) },
  };
  // The run knows of faults that the job does not see, such as a site that has gone silent.
  const known = globalThis.runPage?.run.round, faults = known?.number === plan.round ? known.waitingFor : {};
  const awaited = Object.entries(faults)
    .filter(([name]) => [deliveries.missing, deliveries.incomplete].some(group => group.clientIds?.includes(name)));
  const groups = groupsOf({ ...deliveries, details: { ...deliveries.details, ...Object.fromEntries(awaited) } },
    progress ? "waiting" : "selected");
  const deadline = Date.parse(deliveries.deadline);
  const timing = !deadline ? "" : until(deadline) < 0 ? "The deadline has passed."
    : `Deadline in ${duration(until(deadline))}, at ${clockTime(deadline)}.`;
  drawRound("#open",
    `Round ${plan.round} is open` + (progress ? `: ${count(deliveries.delivered.count)} of ${count(d3.sum(groups, group => group.size))} delivered` : ""),
    groups, progress ? `Opened ${since(progress.openedAt)} ago. Quorum: ${count(progress.quorum)}. ${timing}` : "No progress reported yet.");
}

/** Fills a list with one item for each [name, caption, class, detail]. */
function drawList(id, rows) {
  const items = d3.select(id).selectChildren().data(rows)
    .join(enter => enter.append("li").html("<b></b><small></small><p></p>")).attr("class", row => row[2]);
  setText(items.select("b"), row => row[0]);
  setText(items.select("small"), row => row[1]);
  setText(items.select("p"), row => row[3]);
}

function drawClients() {
  const { counts = {}, rows = [], matching = 0, complete = true } = globalThis.runPage?.withSiteStates(view.sites) ?? view.sites ?? {};
  const alone = new Map(Object.entries(view.alone ?? {}));
  // To the job, the sums of all sites have the same weight, whatever their rows.
  const trains = !globalThis.runPage || runPage.run?.task === "training";
  setText(d3.select("#client-counts"), Object.entries(counts).map(([status, n]) => `${count(n)} ${status}`).join(" · "));
  d3.select("#client-filter").property("hidden", !!frozen || d3.sum(Object.values(counts)) < FILTER_FROM);
  drawList("#clients", rows.map(site => [
    site.name,
    alone.has(site.name) ? `best local-only: ${metricFormat()(d3.max(alone.get(site.name)))}` : site.status,
    site.status.replace(/\W/g, "-"),
    [site.lastSeen ? `last seen ${ago(site.lastSeen)} · ${count(site.rounds)} round${site.rounds === 1 ? "" : "s"}`
      : site.status === "never joined" ? "invited, but has never checked in" : "",
      trains && site.share && `${(100 * site.share).toFixed(1)}% of the weight`, site.detail].filter(Boolean).join(" · "),
  ]));
  setText(d3.select("#client-note"), [
    matching > rows.length && `Showing ${count(rows.length)} of ${count(matching)}, problems first.`,
    !complete && "There are more clients than the dashboard can follow.",
    view.diagnosticsTrouble && `Progress, invitations and rejections are unavailable: ${view.diagnosticsTrouble}`,
  ].filter(Boolean).join(" "));
}

function drawDisk() {
  const { bytes: sizes = {}, free, problem } = isTraining() && view.disk || {};
  const total = d3.sum(Object.values(sizes));
  const parts = d3.sort(Object.entries(sizes), ([, size]) => -size).filter(([, size]) => size > total / 100).slice(0, 4);
  const rows = total ? [["in total", total], ...parts] : [];
  tiles("#disk", rows.map(([name, size]) => [bytes(size), name])).style("--share", (row, i) => `${100 * rows[i][1] / total}%`);
  setText(d3.select("#disk-note"), problem ?? (free == null ? "" : `${bytes(free)} free on the fullest broker disk.`));
  d3.select("#disk").node().parentNode.hidden = !total && !problem && free == null;
}

/** A round closes with the first answers that suffice, so one missed round says little. */
function drawProtection() {
  const settings = view.rounds.findLast(round => round.settings)?.settings;
  const asked = settings?.protection === "masked" ? view.rounds.filter(round => round.settings?.unmasking) : [];
  const { servers = 0, threshold, answered } = asked.at(-1)?.settings.unmasking ?? {};
  // A run's summary names its protection, so its page needs this panel only for the unmasking servers.
  d3.select("#protection").node().parentNode.hidden = globalThis.runPage ? !servers || runPage.run?.state !== "RUNNING" : !settings;
  setText(d3.select("#protection"), settings && [`Updates are ${settings.protection}.`,
    settings.scheme === "between-sites" && "The masks are between the sites, and cancel in their sum.",
    settings.noise && `Noise is added by: ${words(settings.noise.by)}.`,
    servers && `Unmasking needs ${threshold} of ${servers} servers.`].filter(Boolean).join(" "));
  drawList("#unmasking", d3.range(1, servers + 1).map(server => {
    const missed = asked.length - 1 - asked.findLastIndex(round => round.settings.unmasking.answered.includes(server));
    const silent = missed >= SILENT_AFTER || missed > 0 && answered.length < threshold;
    return [`unmasking server ${server}`, silent ? "silent" : missed ? "not needed" : "answered", silent ? "missing" : "delivered",
      silent ? `No answer before the last ${missed === 1 ? "round" : `${count(missed)} rounds`} closed. It is down, or slower than the others.` : ""];
  }));
}

function drawLogins() {
  const logins = isTraining() && view.disk?.logins || [];
  d3.select("#logins").node().parentNode.hidden = !logins.length;
  drawList("#logins", logins.map(({ user, sent, refused }) =>
    [user, bytes(sent), refused ? "rejected" : null, refused ? `${bytes(refused)} refused by the broker` : ""]));
}

function drawStatus() {
  globalThis.runPage?.drawReason();
  drawProtection();
  drawLogins();
  drawFailedRound();
  drawOpenRound();
  drawClients();
  drawDisk();
  d3.select("#rejections").node().parentNode.hidden = !view.rejections?.length;
  drawList("#rejections", (view.rejections ?? []).map(each => [
    each.clientId ?? "unknown client", `${each.reason} · ${ago(each.time)}`, each.reason === "SKIPPED" ? "skipped" : "rejected", each.detail,
  ]));
}
