// SPDX-License-Identifier: Apache-2.0
// The token stays in the URL's fragment, which a browser sends to nobody. A cookie would go to every port of the host.

const NEEDS_TOKEN = "This page needs its access token. Open the link that the server printed at its last start.";

class MissingToken extends Error {}

const authorization = () => ({ Authorization: `Bearer ${encodeURIComponent(location.hash.slice(1))}` });

async function fetchWithToken(path) {
  const response = await fetch(path, { headers: authorization() });
  if (response.status === 403) throw new MissingToken(NEEDS_TOKEN);
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response;
}

// All scripts of the pages load their data through this.
d3.json = async path => (await fetchWithToken(path)).json();
