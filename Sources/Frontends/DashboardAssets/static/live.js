// The cluster's status from the event stream, shared by everything on a page.
import { api } from "./api.js";

/** The node sends an event at least every 3 s. */
const SILENCE_MS = 7000;
const RETRY_MS = 2000;

const clusterListeners = [];
const connectionListeners = [];
let latest, source, timer;

/** Calls `listener` with the body of GET /v1/cluster, now if it is known and then about once a second. */
export function onCluster(listener) {
  clusterListeners.push(listener);
  if (latest) listener(latest);
}

/** Calls `listener` with true on each event, and with false while the serving node is unreachable. */
export function onConnection(listener) {
  connectionListeners.push(listener);
}

/** Calls `listener` when file systems, apps or environments may have changed. The first event counts as a change. */
export function onCatalogChange(listener) {
  let index;
  onCluster((cluster) => {
    if (index !== cluster.catalog_index) listener();
    index = cluster.catalog_index;
  });
}

/** The origin of another node's dashboard, or null. A page served over HTTPS never leads to plain HTTP. */
export function originOf(node) {
  if (node.http && location.protocol !== "https:") return `http://${node.http}`;
  return node.https ? `https://${node.https}` : null;
}

/** Continues on another node, logged in, at `path`. The serving node must still be reachable. */
export async function moveTo(node, path = location.pathname + location.search) {
  const link = await api("POST", "/login-links", { json: { next: path }, headers: { "atoll-node": node.id } });
  location.assign(originOf(node) + link.path);
}

function schedule(action, ms) {
  clearTimeout(timer);
  timer = setTimeout(action, ms);
}

function disconnect() {
  source?.close();
  clearTimeout(timer);
}

function fail() {
  disconnect();
  connectionListeners.forEach((listener) => listener(false));
  // Reloads the page if the login has ended.
  api("GET", "/login", { timeoutMs: 1000 }).catch(() => {});
  schedule(connect, RETRY_MS);
}

function connect() {
  disconnect();
  // A browser opens six connections to a node, so hidden tabs must not hold one each.
  if (document.hidden) return;
  source = new EventSource("/v1/events");
  source.addEventListener("error", fail);
  source.addEventListener("reconnect", connect);
  source.addEventListener("cluster", (event) => {
    schedule(fail, SILENCE_MS);
    latest = JSON.parse(event.data);
    connectionListeners.forEach((listener) => listener(true));
    clusterListeners.forEach((listener) => listener(latest));
  });
  schedule(fail, SILENCE_MS);
}

document.addEventListener("visibilitychange", connect);
addEventListener("pagehide", disconnect);
addEventListener("pageshow", (event) => event.persisted && connect());
connect();
