// SPDX-License-Identifier: Apache-2.0
// Times and text for all pages.

/** The labels of the usual metrics, the preferred one first. */
const MEASURES = new Map([
  ["heldOutAuc", "AUC"], ["heldOutAccuracy", "accuracy"], ["heldOutScore", "score"], ["heldOutLoss", "loss"],
  ["accuracy", "training accuracy"], ["loss", "training loss"],
]);

let clockOffset = 0;

/** Deadlines and last-seen times are on the server's clock. Its Date header has whole seconds. */
function setServerTime(time) {
  const offset = time + 500 - Date.now();
  if (Math.abs(offset - clockOffset) > 2000) clockOffset = offset;
}

function duration(millis) {
  const seconds = Math.max(0, Math.round(millis / 1000));
  if (seconds < 90) return `${seconds} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

const until = time => time - Date.now() - clockOffset;
const since = isoTime => duration(-until(Date.parse(isoTime)));

/** Leaves equal text alone, so that a selection survives the next poll. */
function setText(selection, text) {
  selection.each(function (datum) {
    const next = String((typeof text === "function" ? text(datum) : text) ?? "");
    if (this.textContent !== next) this.textContent = next;
  });
}
