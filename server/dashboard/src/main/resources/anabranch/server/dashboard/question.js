// SPDX-License-Identifier: Apache-2.0
// Puts what an analysis or a statistics run asks of its sites into words. A key that is not known here is shown as it is.

const MOST_TIMES = 8;
const METHODS = new Map([
  ["glm", "generalized linear model"], ["cox", "Cox regression"], ["kaplan-meier", "Kaplan-Meier curves"], ["table1", "Table 1"],
  ["boosting", "boosted trees"], ["app", "the app's own analysis"],
]);
const CRITERIA = new Map([["min", "at least"], ["max", "at most"], ["in", "one of"], ["not_in", "none of"]]);

const isBlank = value => value === null || typeof value === "object" && !Object.keys(value).length;
const entriesOf = value => Object.entries(value).filter(([, each]) => !isBlank(each));

function valueText(value) {
  if (Array.isArray(value)) return value.map(valueText).join(", ");
  if (typeof value !== "object" || value === null) return String(value);
  return entriesOf(value).map(([key, each]) => `${key}: ${valueText(each)}`).join("; ");
}

function criterionText({ missing, ...bounds }) {
  const text = entriesOf(bounds).map(([key, value]) => `${CRITERIA.get(key) ?? key} ${valueText(value)}`).join(" and ");
  return !text ? missing ? "missing" : "not missing" : missing ? `${text}, or missing` : text;
}

const byColumn = textOf => columns => entriesOf(columns).map(([name, each]) => `${name} ${textOf(each)}`).join("\n");

/** By key: its label, and the text of its value. */
const QUESTION_KEYS = new Map([
  ["kind", ["method", kind => METHODS.get(kind) ?? kind]],
  ["columns", ["columns", columns => columns.map(column => column.name ?? column).join(", ")]],
  ["times", ["times", times => times.length > MOST_TIMES
    ? `${plainNumber(times.length)} times from ${times[0]} to ${times.at(-1)}` : valueText(times)]],
  ["categories", ["categories", byColumn(values => `(${valueText(values)})`)]],
  ["derive", ["derived columns", byColumn(rule => `(${valueText(rule)})`)]],
  ["where", ["inclusion criteria", byColumn(criterion => `is ${criterionText(criterion)}`)]],
  ["differs_by_site", ["stated to differ by site", valueText]],
]);

/** What all analyses share comes first, and then a line for each. */
function studyTerms(analyses) {
  const terms = analyses.map(each => questionTerms({ ...each?.task !== "analysis" && { kind: each?.task }, ...each?.input }));
  const isShared = ([label, text]) => terms.length > 1 && terms.every(own => own.some(term => term[0] === label && term[1] === text));
  const line = own => own.filter(term => !isShared(term)).map(([label, text]) => `${label}: ${text.replaceAll("\n", ", ")}`).join("; ");
  return [...(terms[0] ?? []).filter(isShared), ...analyses.map((each, index) => [String(each?.name), line(terms[index])])];
}

/** As [label, text]. */
function questionTerms({ format, version, layout, categories, ...question }) {
  if (question.kind === "study" && Array.isArray(question.analyses)) return studyTerms(question.analyses);
  return entriesOf({ ...question, categories: categories ?? null }).map(([key, value]) => {
    const [label, textOf] = QUESTION_KEYS.get(key) ?? [key, valueText];
    try {
      return [label, textOf(value)];
    } catch {
      // The server has checked only that the question is JSON.
      return [label, JSON.stringify(value)];
    }
  });
}
