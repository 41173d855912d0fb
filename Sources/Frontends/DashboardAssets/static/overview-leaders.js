// The leaders of the newest file systems. Events do not name them, so this polls.
import { access } from "./access.js";
import { api } from "./api.js";
import { byId, el, update } from "./dom.js";
import { emptyState, errorNotice } from "./feedback.js";
import { healthBadge, kindBadge, labelOf, pageOf } from "./filesystems.js";
import { onCatalogChange, onCluster } from "./live.js";

const LIMIT = 10;
const POLL_MS = 4000;

let filesystems = [];
let usage = new Map();
let nodeNames = new Map();
let timer;
let isRunning = false;
let isOutdated = false;

function row(filesystem) {
  const group = usage.get(filesystem.id);
  const voters = group?.replicas.filter((replica) => replica.voter) ?? [];
  const reachable = voters.filter((replica) => replica.reachable);
  return el(
    "tr",
    {},
    el("th", { scope: "row" }, el("a", { class: "name", href: pageOf(filesystem) }, labelOf(filesystem))),
    el("td", { class: "wide-only" }, kindBadge(filesystem.kind)),
    el("td", { class: "wide-only name" }, filesystem.environment),
    el("td", { class: "leader" }, group?.leader == null ? "–" : (nodeNames.get(group.leader) ?? `Node ${group.leader}`)),
    el("td", { class: "wide-only" }, voters.length ? `${reachable.length} of ${voters.length} reachable` : "–"),
    el("td", {}, group ? healthBadge(group.health, group.content) : "–"),
  );
}

const showRows = () => update(byId("leaders"), ...filesystems.map(row));

async function noFilesystems() {
  const command = (await access()).mayManage("main") && el("pre", {}, "atoll volume create data");
  return emptyState("volume", "No file systems", "Each file system is a Raft group with a leader of its own.", command);
}

async function load() {
  const page = await api("GET", "/filesystems", { query: { limit: LIMIT } });
  filesystems = page.filesystems;
  showRows();
  byId("leaders-table").hidden = filesystems.length === 0;
  byId("leaders-more").hidden = page.next_cursor == null;
  if (filesystems.length === 0) return update(byId("leaders-state"), await noFilesystems());
  // An error stays until the whole load succeeds, so that it does not flash on each poll.
  if (!byId("leaders-state").querySelector("[role=alert]")) update(byId("leaders-state"));
  const groups = await api("GET", "/usage", { query: { ids: filesystems.map((filesystem) => filesystem.id).join(",") } });
  usage = new Map(groups.filesystems.map((group) => [group.id, group]));
  showRows();
  update(byId("leaders-state"));
}

/** Runs one load at a time. A call during a load causes one more. */
async function refresh() {
  isOutdated = isRunning;
  if (isRunning || document.hidden) return;
  clearTimeout(timer);
  isRunning = true;
  try {
    await load();
  } catch (error) {
    update(byId("leaders-state"), errorNotice("Cannot load the leaders", error, refresh));
  }
  isRunning = false;
  timer = setTimeout(refresh, isOutdated ? 0 : POLL_MS);
}

onCluster((cluster) => {
  nodeNames = new Map(cluster.nodes.map((node) => [node.id, node.name]));
  showRows();
});
onCatalogChange(refresh);
document.addEventListener("visibilitychange", refresh);
refresh();
