// The page of one file system, /apps/WORKSPACE/NAME: finds it, follows its state, and switches between the tabs.
import { access } from "./access.js";
import { api } from "./api.js";
import { byId, el, update } from "./dom.js";
import { confirmAction, emptyState } from "./feedback.js";
import { KIND_NAMES, labelOf } from "./filesystems.js";
import { Area, isTransient } from "./fs-area.js";
import { allowedRegions, isDown, isOutside, isVolume, known, READ_TIMEOUT_MS, WRITE_TIMEOUT_MS } from "./fs-client.js";
import { conflictsPanel } from "./fs-conflicts.js";
import { filesPanel } from "./fs-files.js";
import { drawHead } from "./fs-head.js";
import { historyPanel } from "./fs-history.js";
import { mountPanel } from "./fs-mount.js";
import { clientsPanel } from "./fs-nfs-state.js";
import { fromUrl, toText } from "./fs-paths.js";
import { currentPlace, goTo, onPlace } from "./fs-place.js";
import { regionsPanel } from "./fs-regions.js";
import { replicationPanel } from "./fs-replication.js";
import { snapshotsPanel } from "./fs-snapshots.js";
import { onCluster } from "./live.js";

const POLL_MS = 2000;
const ID = /^(vo|sv)-[A-Za-z0-9]{22}$/;

/** Each has `show(place)` and `stop()`. */
const PANELS = {
  files: filesPanel,
  mount: mountPanel,
  history: historyPanel,
  conflicts: conflictsPanel,
  regions: regionsPanel,
  replication: replicationPanel,
  snapshots: snapshotsPanel,
  clients: clientsPanel,
};
/** These need no names or content, so they work on a node outside a volume's regions. */
const TABS_OUTSIDE = ["regions-tab", "mount-tab"];

const [workspace, name] = location.pathname.split("/").slice(2, 4).map((segment) => toText(fromUrl(segment)));
const get = (path, query) => api("GET", path, { query, timeoutMs: READ_TIMEOUT_MS });
const tabs = () => [...byId("tabs").children];
const usableTabs = () => tabs().filter((tab) => !tab.disabled);
let panel;
let isGone = false;

/** The two kinds share one namespace, so a name needs no kind. */
async function find() {
  if (ID.test(name)) return get(`/filesystems/${name}`);
  const findIn = async (environment) => (await get("/filesystems", { name, environment })).filesystems[0];
  const chosen = new URLSearchParams(location.search).get("environment");
  const environment = `${workspace}/${chosen ?? "main"}`;
  try {
    return await findIn(environment);
  } catch (error) {
    if (error.code !== "not_found" || chosen != null || (await exists(environment))) throw error;
    return findIn(workspace);
  }
}

async function exists(environment) {
  try {
    return Boolean(await get("/filesystems", { environment, limit: 1 }));
  } catch (error) {
    if (error.code === "not_found") return false;
    throw error;
  }
}

function showAbsent(symbol, title, text) {
  isGone = true;
  panel?.stop();
  document.querySelectorAll("dialog[open]").forEach((dialog) => dialog.close());
  document.title = `${title} · Atoll`;
  const back = el("a", { class: "button", href: "/storage" }, "Go to Storage");
  update(byId("lookup"), el("h1", { class: "visually-hidden" }, name), emptyState(symbol, title, text, back));
  byId("lookup").hidden = false;
  byId("filesystem").hidden = true;
}

function showPlace() {
  // The tabs of a restricted volume depend on the node's region.
  if (isGone || (allowedRegions() && !known.cluster)) return;
  const place = currentPlace();
  for (const tab of tabs()) tab.disabled = isOutside() && !TABS_OUTSIDE.includes(tab.id);
  const selected = usableTabs().find((tab) => tab.id === `${place.tab}-tab`) ?? byId(isOutside() ? "regions-tab" : "files-tab");
  for (const tab of tabs()) {
    tab.ariaSelected = tab === selected;
    tab.tabIndex = tab === selected ? 0 : -1;
    byId(tab.getAttribute("aria-controls")).hidden = tab !== selected;
  }
  panel?.stop();
  panel = PANELS[selected.getAttribute("aria-controls")];
  panel.show(isVolume() ? place : { ...place, version: null });
}

function setUpTabs() {
  tabs().forEach((tab) => tab.dataset.kind && tab.dataset.kind !== known.filesystem.kind && tab.remove());
  tabs().forEach((tab) => {
    tab.addEventListener("click", () => goTo({ tab: tab.getAttribute("aria-controls") }));
    tab.addEventListener("keydown", (event) => {
      const all = usableTabs();
      const index = all.indexOf(tab);
      const target = { ArrowLeft: index - 1, ArrowRight: (index + 1) % all.length, Home: 0, End: -1 }[event.key];
      if (target === undefined || event.altKey || event.metaKey) return;
      event.preventDefault();
      all.at(target).focus();
      all.at(target).click();
    });
  });
}

/** The page cannot see `limits.trash_s`, so it does not promise that the trash is enabled. */
function deletionWarning() {
  const effect = `This deletes all its files and ${isVolume() ? "versions" : "snapshots"}, and its mounts stop working.`;
  if (!known.filesystem.name) return `${effect} It cannot be undone.`;
  return `${effect} Unless this cluster's trash is disabled, you can undelete it on the Storage page, by default for a day.`;
}

function setUpDelete() {
  const { id, kind } = known.filesystem;
  const label = `Delete ${KIND_NAMES[kind]}`;
  Object.assign(byId("delete"), { hidden: false, title: label, ariaLabel: label });
  byId("delete").addEventListener("click", async () => {
    const typed = labelOf(known.filesystem);
    const isDeleted = await confirmAction({
      title: `${label} ${typed}?`,
      text: deletionWarning(),
      label: "Delete",
      typed,
      action: () => api("DELETE", `/filesystems/${id}`, { timeoutMs: WRITE_TIMEOUT_MS }),
    });
    if (isDeleted) location.replace(`/storage?deleted=${encodeURIComponent(typed)}`);
  });
}

/** Follows the usage and health, and notices a rename, a change of regions or a deletion. */
async function poll() {
  if (document.hidden) return setTimeout(poll, POLL_MS);
  const [before, wasDown, wasAllowed] = [known.filesystem, isDown(), String(allowedRegions())];
  try {
    known.filesystem = await get(`/filesystems/${before.id}`);
    known.usage = (await get("/usage", { ids: before.id })).filesystems[0] ?? null;
  } catch (error) {
    if (known.filesystem === before && ["not_found", "stale"].includes(error.code)) {
      return showAbsent("trash", "File system deleted", `The ${KIND_NAMES[before.kind]} ${labelOf(before)} was deleted.`);
    }
    // The layout reports an unreachable node and an ended login.
    if (!isTransient(error)) known.usage = null;
  }
  const isRenamed = known.filesystem.name !== before.name;
  if (isRenamed && !ID.test(name)) history.replaceState(history.state, "", `./${known.filesystem.name}${location.search}`);
  drawHead();
  if (isRenamed || wasDown !== isDown() || wasAllowed !== String(allowedRegions())) showPlace();
  setTimeout(poll, POLL_MS);
}

async function start() {
  let rights;
  try {
    [rights, known.filesystem] = await Promise.all([access(), find()]);
  } catch (error) {
    if (error.status === 403) return showAbsent("lock", "No access", `Your token does not allow you to see ${name}.`);
    if (error.code !== "not_found" && error.code !== "invalid") throw error;
    return showAbsent("alert", "File system not found", `There is no file system ${name} here. It may have been renamed or deleted.`);
  }
  known.mayWrite = rights.mayWrite(known.filesystem);
  known.mayManage = rights.mayManage(known.filesystem.environment);
  if (known.mayManage) setUpDelete();
  setUpTabs();
  drawHead();
  onPlace(showPlace);
  onCluster((cluster) => {
    const isFirst = !known.cluster;
    known.cluster = cluster;
    if (!isGone) drawHead();
    if (isFirst && (allowedRegions() || panel === regionsPanel)) showPlace();
  });
  byId("lookup").hidden = true;
  byId("filesystem").hidden = false;
  poll();
}

new Area(byId("lookup")).show({ failure: `Cannot look up ${name}`, load: start });
