// SPDX-License-Identifier: Apache-2.0
// The home page's list of waiting runs and its table of sites. Text from sites is only ever set as text.

/** A round is slow after this multiple of the mean time of the run's earlier rounds. */
const SLOW_FACTOR = 3;
const SLOW_ROUND_MILLIS = { least: 10_000, first: 300_000 };
/** More would push the list of runs off the screen. */
const MOST_WAITING = 3;
const SITE_ORDER = ["runs twice", "offline", "never connected", "unknown", "online", "revoked"];
/** Replaces the reasons that name the same sites as the list below them, by reason code. */
const WITHOUT_SITES = new Map([["awaiting-sites", ""], ["sites-lost", "it cannot continue without these sites"]]);

let showsAllWaiting = false;

function hasSlowRound({ round, startedAt }) {
  if (!round?.waiting) return false;
  const openedAt = Date.parse(round.openedAt), { least, first } = SLOW_ROUND_MILLIS;
  const usual = (openedAt - Date.parse(startedAt)) / (round.number - 1);
  return -until(openedAt) > (round.number > 1 ? Math.max(least, SLOW_FACTOR * usual) : first);
}

/** Lower for a run that needs a person more; null for one that goes on by itself. */
function urgency(run) {
  if (hasEnded(run)) return isResumable(run) ? isSuspended(run) ? 1 : 2 : null;
  if (run.paused) return 3;
  if (remedyOf(run) || run.reasonCode === "awaiting-keys") return 0;
  if (["drained", "job-waiting"].includes(run.reasonCode)) return 3;
  const awaitsAbsent = Object.keys(run.round?.waitingFor ?? {}).some(name => run.sites[name]?.state === "offline");
  return awaitsAbsent || hasSlowRound(run) ? 4 : null;
}

function causeOf(run) {
  if (run.round?.waiting && !run.problem) return openRoundOf(run);
  if (stateOf(run) === "refused") return run.reason;
  const repeatsSites = obstacles(run).length && WITHOUT_SITES.has(run.reasonCode);
  return [stateOf(run), run.problem || (repeatsSites ? WITHOUT_SITES.get(run.reasonCode) : run.reason)].filter(Boolean).join(": ");
}

function drawWaiting(runs) {
  const all = d3.sort(runs.filter(run => urgency(run) !== null), urgency, run => -run.id);
  d3.select("#waiting").property("hidden", !all.length);
  const items = d3.select("#waiting ul").selectChildren().data(showsAllWaiting ? all : all.slice(0, MOST_WAITING), run => run.id)
    .join(enter => enter.append("li").html("<a></a><span></span><dl></dl><p></p>"))
    .attr("class", run => isSuspended(run) || run.problem ? "rejected" : urgency(run) < 3 ? "missing" : null);
  setText(items.select("a").attr("href", run => pageOf(run.id)), titleOf);
  setText(items.select("span"), causeOf);
  items.select("dl").each(function (run) {
    // The cause of a refusal names its sites.
    const sites = stateOf(run) === "refused" ? [] : obstacles(run), more = (run.round?.waiting ?? sites.length) - MOST_SITES;
    fillTerms(d3.select(this), [...sites.slice(0, MOST_SITES), ...more > 0 ? [[`${more} more`, ""]] : []]);
  });
  setText(items.select("p"), remedyOf);
  const more = d3.select("#waiting > button").property("hidden", all.length <= MOST_WAITING).on("click", () => {
    showsAllWaiting = !showsAllWaiting;
    drawWaiting(runs);
  });
  setText(more, showsAllWaiting ? "Show fewer" : `Show all ${all.length}`);
}

function connectionOf({ state, lastSeen }) {
  if (state === "online" || !lastSeen) return state;
  const seen = `last seen ${since(lastSeen)} ago`;
  return state === "unknown" ? `${seen}; its release sends no heartbeat while idle` : `${state}, ${seen}`;
}

/** Fills cells with a line for each {run, text}, which begins with a link to the run. */
function drawRunLines(cells, linesOf) {
  const lines = cells.selectChildren().data(site => {
    const all = linesOf(site);
    return all.length > MOST_SITES ? [...all.slice(0, MOST_SITES), { text: `${all.length - MOST_SITES} more` }] : all;
  }).join(enter => enter.append("div").html("<a></a> <span></span>"));
  setText(lines.select("a").attr("href", line => line.run && pageOf(line.run)), line => line.run && `Run ${line.run}`);
  setText(lines.select("span"), line => line.text);
}

function drawSites(sites, runs, problem) {
  const rounds = new Map(runs.filter(run => run.round).map(run => [run.id, run.round]));
  const runOf = d3.index(runs, run => run.id);
  const place = ({ id }) => ["RUNNING", "ENDING", "QUEUED", "SUBMITTING", "FAILED"].indexOf(runOf.get(id)?.state ?? "FAILED");
  const counts = d3.rollup(sites, some => some.length, site => site.state);
  const summary = Array.from(counts, ([state, n]) => `${n} ${state}`).join(" · ");
  setText(d3.select("#site-counts"), problem ? `This list is not current: ${problem}`
    : summary || "No site is enrolled. The operator adds one with: anabranch invite NAME");
  setText(d3.select("#to-sites").property("hidden", !sites.length), `Sites: ${problem ? "not current" : summary}`);
  d3.select("#sites").property("hidden", !sites.length);
  const rows = d3.select("#sites tbody").selectChildren().data(d3.sort(sites, site => SITE_ORDER.indexOf(site.state)), site => site.name)
    .join(enter => enter.append("tr").html('<th scope="row"></th><td><span></span></td><td></td>'
      + '<td data-label="Runs"></td><td data-label="To approve"></td><td data-label="Error"></td>'));
  const column = index => rows.select(`:scope > :nth-child(${index})`);
  setText(column(1), site => site.name);
  setText(column(2).select("span").attr("class", site => `dot ${site.state.replace(" ", "-")}`), connectionOf);
  setText(column(3).attr("title", site => site.release), site => site.release?.replace(/(?<=\.dev)\d.*/, ""));
  drawRunLines(column(4), site => d3.sort(site.runs, place, part => -part.id).map(({ id, state }) => ({
    run: id, text: Object.hasOwn(rounds.get(id)?.waitingFor ?? {}, site.name) ? `${state}, awaited in round ${rounds.get(id).number}` : state,
  })));
  drawRunLines(column(5), site => site.awaitingApproval.map(({ run, app, code }) => ({
    run, text: hasCode({ code }) ? `${app}, ${code.slice(0, 12)}` : app,
  })));
  // The server remembers an error after its run has gone on or ended.
  drawRunLines(column(6), ({ lastError: error, runs: parts }) => parts.some(part => part.id === error?.run && part.detail.includes(error.message))
    ? [{ run: error.run, text: `${since(error.at)} ago: ${error.message}` }] : []);
}
