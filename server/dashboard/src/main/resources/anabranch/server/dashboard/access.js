// SPDX-License-Identifier: Apache-2.0
// The token stays in the URL's fragment, which a browser sends to nobody. A cookie would go to every port of the host.

const NEEDS_TOKEN = "This page needs its access token. Open the whole link that 'anabranch run dashboard' printed, "
  + "or as the operator the one that the server printed at its last start.";

/** The path of the home page, which a proxy may have given a prefix. */
const ROOT = location.pathname.replace(/(run\/\d+\/|[^/]*)$/, "");

class MissingToken extends Error {}
/** The server has answered with an error. */
class Refusal extends Error {}

const authorization = () => ({ Authorization: `Bearer ${encodeURIComponent(location.hash.slice(1))}` });

async function textOf(response) {
  const isJson = response.headers.get("Content-Type")?.startsWith("application/json");
  return isJson ? (await response.json()).error : response.text();
}

async function fetchWithToken(path) {
  const response = await fetch(path, { headers: authorization() });
  if (response.status === 403) throw new MissingToken(NEEDS_TOKEN);
  if (!response.ok) throw new Refusal(await textOf(response));
  setServerTime(Date.parse(response.headers.get("Date")));
  return response;
}

// All scripts of the pages load their data through this.
d3.json = async path => (await fetchWithToken(path)).json();
