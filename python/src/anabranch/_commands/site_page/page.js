// SPDX-License-Identifier: Apache-2.0
// The site writes the content as HTML in which all text is escaped. This script fetches it and sends decisions.

const POLL_MILLISECONDS = 3000;
const DONE = {
  approve: "Approved.", reject: "Rejected.", confirm: "Confirmed.", decline: "Declined.",
  undo: "The run is no longer declined. If it was suspended, its researcher or the operator must resume it.",
};
const one = selector => document.querySelector(selector);
let shown = null; // the pending decisions on the page
let hasPollFailed = false;

function say(text, isProblem = false) {
  one("#message").textContent = text;
  one("#message").className = isProblem ? "problem" : "";
}

function showLogin() {
  sessionStorage.removeItem("password");
  shown = null;
  one("#content").replaceChildren();
  one("#person").textContent = "";
  one("nav").hidden = true;
  one("#login").hidden = false;
}

async function request(path, fields) {
  const response = await fetch(path, {
    method: fields ? "POST" : "GET",
    headers: { Authorization: `Bearer ${encodeURIComponent(sessionStorage.getItem("password"))}` },
    body: fields && JSON.stringify(fields),
  }).catch(() => { throw new Error("The site does not answer. Is it running?"); });
  if (response.status === 401) showLogin();
  if (!response.ok) throw new Error(await response.text());
  return response;
}

async function load() {
  const content = await (await request("content")).json();
  one("#content").innerHTML = content.html;
  one("h1").textContent = content.site;
  one("#person").textContent = content.person;
  one("#login").hidden = true;
  one("nav").hidden = false;
  shown = content.pending;
  document.title = `${shown.length ? `(${shown.length}) ` : ""}${content.site}`;
}

// A decision that somebody may be reading is never replaced or moved.
async function poll() {
  if (!shown) return;
  try {
    const pending = await (await request("pending")).json();
    if (hasPollFailed) say("");
    hasPollFailed = false;
    if (!shown || pending.join() === shown.join()) return;
    if (shown.length) say("The pending decisions have changed. Refresh to see them.");
    else await load();
  } catch (problem) {
    hasPollFailed = true;
    say(problem.message, true);
  }
}

async function act(button, action) {
  button.disabled = true;
  try {
    say((await action()) ?? "");
  } catch (problem) {
    say(problem.message, true);
  } finally {
    button.disabled = false;
  }
}

document.addEventListener("submit", event => {
  event.preventDefault();
  const form = event.target, fields = Object.fromEntries(new FormData(form));
  act(form.querySelector("button"), async () => {
    if (form.dataset.action) await request(form.dataset.action, fields);
    else sessionStorage.setItem("password", fields.password.trim());
    form.reset();
    await load();
    return DONE[form.dataset.action];
  });
});

document.addEventListener("click", event => {
  const button = event.target;
  if (event.detail > 1 && button.matches("button")) {
    event.preventDefault(); // the second click of a double click could hit another decision
  } else if (button.dataset?.load) {
    act(button, async () => {
      button.nextElementSibling.innerHTML = await (await request(button.dataset.load)).text();
    });
  }
});

one("#refresh").onclick = event => act(event.target, load);
one("#log-out").onclick = event => act(event.target, showLogin);
one("#report").onclick = event => act(event.target, async () => {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([await (await request("report")).text()], { type: "text/html" }));
  link.download = `site-report-${new Date().toISOString().slice(0, 10)}.html`;
  link.click();
  URL.revokeObjectURL(link.href);
});

if (sessionStorage.getItem("password")) {
  one("nav").hidden = false;
  act(one("#refresh"), load);
} else {
  showLogin();
}
for (;;) {
  await new Promise(resume => setTimeout(resume, POLL_MILLISECONDS));
  await poll();
}
