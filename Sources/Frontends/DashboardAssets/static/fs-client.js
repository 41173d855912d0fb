// The page's file system: what is known about it, and requests to it.
import { api } from "./api.js";
import { toUrl } from "./fs-paths.js";

export const READ_TIMEOUT_MS = 10_000;
export const WRITE_TIMEOUT_MS = 30_000;

/** `usage` is its entry of /v1/usage, and `cluster` the body of /v1/cluster. Both are null until they arrive. */
export const known = { filesystem: null, mayWrite: false, mayManage: false, usage: null, cluster: null };

export const isVolume = () => known.filesystem.kind === "volume";

export const isDown = () => ["no_leader", "unavailable"].includes(known.usage?.health);

/** The region of the node that serves the page, once it is known. */
export const ownRegion = () => known.cluster?.nodes.find((node) => node.id === known.cluster.node)?.region;

/** The only regions whose nodes serve the files, or null if all do. */
export function allowedRegions() {
  const { replicate_to = [], on_demand = [] } = known.filesystem;
  return replicate_to.length > 0 ? [...replicate_to, ...on_demand] : null;
}

export const isOutside = () => ownRegion() != null && allowedRegions()?.includes(ownRegion()) === false;

/** Options that let a command find the file system, through a node that serves it. */
export function commandOptions() {
  const { environment, region } = known.filesystem;
  return `${environment === "main" ? "" : ` --env ${environment}`}${allowedRegions() ? ` --region ${region}` : ""}`;
}

export const nodeName = (id) => known.cluster?.nodes.find((node) => node.id === id)?.name ?? `node ${id}`;

/** The newest version of a volume that the serving node can read without a leader, or null. */
export function localVersion() {
  const replicas = known.usage?.replicas.filter((replica) => replica.reachable && replica.version != null) ?? [];
  const own = replicas.find((replica) => replica.node === known.cluster?.node);
  // A node without a replica forwards to any of the others.
  return own?.version ?? (replicas.length > 0 ? Math.min(...replicas.map((replica) => replica.version)) : null);
}

export const fileRoute = (path) => `/filesystems/${known.filesystem.id}/files${toUrl(path)}`;

/** The attributes of `path`, following symbolic links, or null if it does not exist. */
export async function stat(path, { version, signal } = {}) {
  const route = `/filesystems/${known.filesystem.id}/tree${toUrl(path)}`;
  try {
    return (await api("GET", route, { query: { depth: 0, version }, signal, timeoutMs: READ_TIMEOUT_MS })).entries[0];
  } catch (error) {
    if (error.code === "not_found" || error.code === "not_a_directory") return null;
    throw error;
  }
}

async function inSession(options, { signal, timeoutMs }, body) {
  // Opening is not aborted: without the response, the session could not be closed.
  const json = { ...options, idle_limit_ms: WRITE_TIMEOUT_MS };
  const { session, node } = await api("POST", `/filesystems/${known.filesystem.id}/sessions`, { json, timeoutMs });
  const headers = { "atoll-node": node };
  const perform = (op, fields) => api("POST", `/sessions/${session}/operations`, { json: { op, ...fields }, headers, signal, timeoutMs });
  try {
    return await body(perform);
  } finally {
    // If this fails, the idle limit ends the session.
    api("DELETE", `/sessions/${session}`, { headers, keepalive: true }).catch(() => {});
  }
}

/** Calls `body` with `perform(op, fields)` of a short-lived session. Without a leader, a volume's session reads the local replica. */
export function reading(signal, body, version = null) {
  version ??= isVolume() && isDown() ? localVersion() : null;
  return inSession({ read_only: true, ...(version != null && { version }) }, { signal, timeoutMs: READ_TIMEOUT_MS }, body);
}

/** As `reading`, for changes. */
export const writing = (body) => inSession({}, { timeoutMs: WRITE_TIMEOUT_MS }, body);
