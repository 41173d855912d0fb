// The list of file systems. It is filtered and paged here, so that a search covers all of them; sizes are fetched for one page.
import { access } from "./access.js";
import { api } from "./api.js";
import { badge, byId, el, update } from "./dom.js";
import { emptyState, errorNotice, toast } from "./feedback.js";
import { healthBadge, kindBadge, labelOf, pageOf } from "./filesystems.js";
import { formatBytes, formatCount, formatTime } from "./format.js";
import { openCreateDialog } from "./storage-create.js";
import { serialized, updateRows, watchCatalog } from "./storage-lists.js";
import { readTrash, showTrash } from "./storage-trash.js";

const PAGE_SIZE = 50;
const USAGE_INTERVAL_MS = 3000;

const query = new URLSearchParams(location.search);
const fields = byId("filters").elements;
const filters = () => Object.fromEntries(new FormData(byId("filters")));
let page = Math.max(1, parseInt(query.get("page")) || 1);
let filesystems, trash, rights, usageTimer;
let manageable = [];
let shown = [];
/** By id. Null if the request for it failed. */
const usage = new Map();

function saveQuery() {
  const search = String(new URLSearchParams(Object.entries({ ...filters(), page: page > 1 && page }).filter(([, value]) => value)));
  if (location.search.slice(1) !== search) history.replaceState(null, "", `${location.pathname}${search && "?"}${search}`);
}

/** The selected environment stays listed even if it does not exist, so that the filter explains an empty list. */
function showEnvironments(names, selected = fields.environment.value) {
  const options = [...new Set([...names, selected])].filter(Boolean).sort();
  update(fields.environment, el("option", { value: "" }, "All environments"), options.map((name) => el("option", { value: name }, name)));
  fields.environment.value = selected;
}

function locationCell({ region, location: regions }) {
  const others = regions.split(", ").length - 1;
  const more = others > 0 && el("span", { class: "muted" }, ` +${others}`);
  return el("td", { class: "wide-only", title: regions }, region, more);
}

function row(filesystem) {
  const { id, kind, name, environment, owner } = filesystem;
  const used = usage.get(id);
  return el(
    "tr",
    { "data-id": id },
    el(
      "td",
      {},
      el("a", { class: name ? "name" : "name mono", href: pageOf(filesystem) }, labelOf(filesystem)),
      owner && el("span", { class: "badge", title: `Deleted when the app ${owner} stops` }, "Ephemeral"),
      el("small", { class: "summary muted name" }, `${kind === "nfs" ? "NFS" : "Volume"} · ${environment} · ${filesystem.region}`),
    ),
    el("td", { class: "wide-only" }, kindBadge(kind)),
    el("td", { class: "wide-only name" }, environment),
    locationCell(filesystem),
    el("td", { class: "number", title: used?.files == null ? null : formatCount(used.files, "file") }, formatBytes(used?.bytes)),
    el("td", { class: "health" }, usage.has(id) ? healthBadge(used?.health, used?.content) : badge("Checking…")),
    el("td", { class: "created muted" }, formatTime(filesystem.created_at)),
  );
}

const create = () => openCreateDialog(manageable, filters());

function clearFilters() {
  for (const field of fields) field.value = "";
  fields.search.focus();
  turnTo(1);
}

function emptyList() {
  if (filesystems.length > 0) {
    const clear = el("button", { type: "button", onclick: clearFilters }, "Clear filters");
    return emptyState("folder", "No matching file systems", "Try another name, environment or kind.", clear);
  }
  if (manageable.length === 0) return emptyState("lock", "No file systems", "This token has access to none, and cannot create one.");
  return emptyState(
    "volume",
    "No file systems yet",
    "A volume is replicated to the regions that you choose. A network file system is stored in one. Create either here, or from a terminal:",
    el("pre", {}, "atoll volume create data\natoll nfs create share"),
    el("button", { type: "button", onclick: create }, "Create a file system"),
  );
}

function render() {
  if (!filesystems) return;
  const { search, environment, kind } = filters();
  const text = search.trim().toLowerCase();
  // Ids are random, so a short search would match them anywhere but at the start.
  const isFound = ({ id, name }) => name?.toLowerCase().includes(text) || id.toLowerCase().startsWith(text);
  const isSelected = (each) => (!environment || each.environment === environment) && (!kind || each.kind === kind);
  const isMatch = (each) => isSelected(each) && isFound(each);
  const matches = filesystems.filter(isMatch);
  const pages = Math.max(1, Math.ceil(matches.length / PAGE_SIZE));
  page = Math.max(1, Math.min(page, pages));
  const start = (page - 1) * PAGE_SIZE;
  shown = matches.slice(start, start + PAGE_SIZE);

  updateRows(byId("rows"), shown.map(row));
  update(byId("placeholder"), shown.length === 0 && emptyList());
  const range = pages > 1 ? `${formatCount(start + 1)}–${formatCount(start + shown.length)} of ` : "";
  update(byId("range"), range + formatCount(matches.length, "file system"));
  byId("list").hidden = shown.length === 0;
  byId("pager").hidden = pages === 1;
  byId("previous").ariaDisabled = page === 1;
  byId("next").ariaDisabled = page === pages;
  showTrash(trash, isMatch, rights.mayManage, refresh);
}

const refreshUsage = serialized(async () => {
  clearTimeout(usageTimer);
  const ids = shown.map(({ id }) => id);
  let failure;
  if (ids.length > 0 && !document.hidden) {
    const report = await api("GET", "/usage", { query: { ids: ids.join(",") } }).catch((error) => void (failure = error));
    ids.forEach((id) => usage.set(id, report?.filesystems.find((each) => each.id === id) ?? null));
    render();
  }
  // One notice is enough when the list has failed too.
  update(byId("usage-failure"), failure && byId("failure").hidden && errorNotice("Cannot load sizes and health", failure, refreshUsage));
  byId("usage-failure").hidden = !byId("usage-failure").hasChildNodes();
  usageTimer = setTimeout(refreshUsage, USAGE_INTERVAL_MS);
});

function show() {
  render();
  saveQuery();
  if (shown.some(({ id }) => !usage.has(id))) refreshUsage();
}

function turnTo(number) {
  page = number;
  show();
}

function step(by) {
  const before = page;
  turnTo(page + by);
  if (page !== before) byId("storage").scrollIntoView({ block: "start" });
}

fields.search.value = query.get("search") ?? "";
fields.kind.value = ["volume", "nfs"].includes(query.get("kind")) ? query.get("kind") : "";
showEnvironments([], query.get("environment") ?? "");
if (query.get("deleted")) toast(`Deleted ${query.get("deleted")}`);
saveQuery();

byId("filters").addEventListener("input", () => turnTo(1));
byId("filters").addEventListener("submit", (event) => event.preventDefault());
byId("previous").addEventListener("click", () => step(-1));
byId("next").addEventListener("click", () => step(1));
byId("create").addEventListener("click", create);

const refresh = watchCatalog("file systems", byId("storage"), async () => {
  let environments;
  const requests = [api("GET", "/filesystems"), api("GET", "/environments"), readTrash(), access()];
  [{ filesystems }, { environments }, trash, rights] = await Promise.all(requests);
  const names = environments.map(({ name }) => name);
  manageable = names.filter(rights.mayManage);
  byId("create").hidden = manageable.length === 0;
  // A token for one file system sees no environments.
  showEnvironments([...names, ...filesystems.map(({ environment }) => environment)]);
  show();
});
