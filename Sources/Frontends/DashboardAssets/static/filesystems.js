// How every page names a file system and links to it.
import { badge } from "./dom.js";

export const KIND_NAMES = { volume: "volume", nfs: "network file system" };

/** An ephemeral file system has only an id. */
export const labelOf = (filesystem) => filesystem.name ?? filesystem.id;

/** /apps/WORKSPACE/NAME. The query names an environment other than main. */
export function pageOf(filesystem) {
  const [environment, workspace = "default"] = filesystem.environment.split("/").reverse();
  const query = environment === "main" ? "" : `?environment=${encodeURIComponent(environment)}`;
  return `/apps/${encodeURIComponent(workspace)}/${encodeURIComponent(labelOf(filesystem))}${query}`;
}

export const kindBadge = (kind) => badge(kind === "nfs" ? "NFS" : "Volume", kind);

const HEALTH = { ok: ["Healthy", "good"], degraded: ["Degraded", "warn"], no_leader: ["No leader", "warn"], unavailable: ["No majority", "bad"] };

const CONTENT = { single_copy: ["Single copy", "warn"], unreachable: ["Content unreachable", "bad"], lost: ["Content lost", "bad"] };

/** The `health` of a Raft group, or the state of a file system's `content` if that is worse. */
export function healthBadge(health, content) {
  const isWorse = health === "ok" || (health === "degraded" && content?.unreachable_chunks > 0);
  return badge(...((isWorse && CONTENT[content?.state]) || (HEALTH[health] ?? ["Unknown"])));
}
