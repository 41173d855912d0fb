// The "Clients and locks" tab of a network file system.
import { api } from "./api.js";
import { badge, byId, el } from "./dom.js";
import { emptyState } from "./feedback.js";
import { formatCount, formatMs, formatTime } from "./format.js";
import { Area, tableCard } from "./fs-area.js";
import { isDown, known, nodeName, READ_TIMEOUT_MS } from "./fs-client.js";
import { fromField, toText } from "./fs-paths.js";
import { placeLink } from "./fs-place.js";

const POLL_MS = 3000;
const ROWS_MAX = 500;
const CLIENT_COLUMNS = {
  Client: "name",
  Address: "nowrap",
  Protocol: "wide-only",
  Node: "nowrap wide-only",
  Locks: "number",
  "Lease left": "number wide-only",
};
const LOCK_COLUMNS = { File: "name", Type: "", Bytes: "", Holder: "name", Node: "nowrap wide-only" };
const DELEGATION_COLUMNS = { File: "name", Type: "", Client: "name", Granted: "nowrap muted wide-only" };

const area = new Area(byId("clients"));

const card = (...children) => el("div", { class: "card" }, children);
const ownerOf = (client) => toText(fromField(client, "owner"));

/** A file has no path if it was unlinked, or if the node did not look it up. */
function fileOf(held) {
  const path = fromField(held, "path");
  return path ? placeLink({ tab: "files", path }, {}, toText(path)) : `inode ${held.inode}`;
}

function rangeOf({ start, length }) {
  if (length != null) return `${formatCount(start)}–${formatCount(start + length - 1)}`;
  return start === 0 ? "Whole file" : `From ${formatCount(start)}`;
}

function section(title, columns, items, row) {
  const note = items.length > ROWS_MAX && `These are the first ${ROWS_MAX} of ${formatCount(items.length)}.`;
  return items.length > 0 && tableCard(title, columns, items.slice(0, ROWS_MAX).map(row), note);
}

async function load(signal, draw) {
  if (isDown()) {
    const text = `Clients and locks are kept in the primary region, ${known.filesystem.region}. They appear when it has a leader again.`;
    return draw(card(emptyState("alert", "Clients and locks are unavailable", text)));
  }
  const route = `/filesystems/${known.filesystem.id}/nfs-state`;
  const { clients, locks, delegations } = await api("GET", route, { signal, timeoutMs: READ_TIMEOUT_MS });
  if (clients.length + locks.length + delegations.length === 0) {
    const text = "An NFS client appears here while it has a file open. Locks taken through NFS, a mount or the API appear too.";
    return draw(card(emptyState("lock", "No clients or locks", text, placeLink({ tab: "mount" }, { class: "button" }, "How to mount"))));
  }
  function holderOf(held) {
    if (held.client == null) return "Mount or API session";
    const client = clients.find(({ number, node }) => number === held.client && node === held.node);
    return client ? ownerOf(client) : `NFS client ${held.client}`;
  }
  draw(
    section("NFS clients", CLIENT_COLUMNS, clients, (client) => [
      ownerOf(client),
      client.address,
      `NFSv${client.version}`,
      nodeName(client.node),
      formatCount(client.locks),
      formatMs(client.lease_left_ms),
    ]),
    section("Locks", LOCK_COLUMNS, locks, (lock) => [
      fileOf(lock),
      lock.exclusive ? "Exclusive" : "Shared",
      rangeOf(lock),
      holderOf(lock),
      nodeName(lock.node),
    ]),
    section("Delegations", DELEGATION_COLUMNS, delegations, (delegation) => [
      fileOf(delegation),
      [delegation.kind === "write" ? "Write " : "Read ", delegation.recalled && badge("Recalled", "warn")],
      holderOf(delegation),
      formatTime(delegation.granted_at),
    ]),
  );
}

export const clientsPanel = {
  show: () => area.show({ failure: "Cannot list the clients and locks", everyMs: POLL_MS, load }),
  stop: () => area.stop(),
};
