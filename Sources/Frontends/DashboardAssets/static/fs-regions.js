// The Regions tab of a volume: where its bytes are, changing that, warming the caches, and the import command.
import { api } from "./api.js";
import { badge, byId, el, update } from "./dom.js";
import { confirmAction, errorNotice, toast } from "./feedback.js";
import { labelOf } from "./filesystems.js";
import { formatBytes, formatCount } from "./format.js";
import { Area, footnote, table } from "./fs-area.js";
import { commandOptions, isOutside, known, ownRegion, READ_TIMEOUT_MS, WRITE_TIMEOUT_MS } from "./fs-client.js";
import { fromText, resolve, toUrl } from "./fs-paths.js";
import { RegionPicker } from "./region-picker.js";

const POLL_MS = 2000;
/** Measuring the history scans the volume's metadata. */
const HISTORY_POLL_MS = 30_000;
const WARM_STEP_TIMEOUT_MS = 300_000;
const COLUMNS = { Region: "lead", Role: "", Copies: "number wide-only", Nodes: "number wide-only", Stored: "number", Cached: "number" };
const ROLES = { replicated: ["Replicated", "good"], on_demand: ["On demand", "volume"], leaving: ["Leaving", "warn"], excluded: ["Excluded"] };
const NOTE = "Stored is an estimate: live and history bytes times copies, before deduplication and compression. Cached is measured.";
const MOVING = "Content is moving. A region that leaves keeps its copies until the others have them, and frees them by garbage collection.";

const area = new Area(byId("placement"));
const route = (name) => `/filesystems/${known.filesystem.id}/${name}`;
const regionNames = () => known.cluster?.regions.map(({ name }) => name) ?? [];
/** The latest bodies of …/regions and …/usage. */
let report, usage;
let nextMeasurement = 0;
/** Aborts the warming that is in progress. */
let warming;

function row({ region, role, copies, nodes, cached_bytes }) {
  const name = [el("span", { class: "nowrap" }, region), region === report.home && el("span", { class: "muted" }, " home")];
  const stored = usage && role === "replicated" ? ((known.usage?.bytes ?? usage.live_bytes) + usage.history_bytes) * copies : null;
  return [name, badge(...(ROLES[role] ?? [role])), formatCount(copies), formatCount(nodes), formatBytes(stored), formatBytes(cached_bytes)];
}

function placement() {
  const excluded = regionNames().filter((name) => !report.regions.some(({ region }) => region === name));
  const rows = [...report.regions, ...excluded.map((region) => ({ region, role: "excluded" }))];
  return [report.changing && el("p", { class: "notice warn" }, MOVING), table("Regions", COLUMNS, rows.map(row)), footnote(NOTE)];
}

async function load(signal, draw) {
  const get = (name) => api("GET", route(name), { signal, timeoutMs: READ_TIMEOUT_MS });
  report = await get("regions");
  byId("change-regions").hidden = !known.mayManage || !known.cluster;
  draw(placement());
  if (performance.now() < nextMeasurement) return;
  // The roles come from the catalog, and stay visible while no replica responds.
  usage = await get("usage").catch(() => null);
  if (usage) nextMeasurement = performance.now() + HISTORY_POLL_MS;
  draw(placement());
}

async function changeRegions() {
  const roles = el("div");
  const home = el("select", {}, regionNames().map((name) => el("option", { value: name, selected: name === report.home }, name)));
  const picker = new RegionPicker(roles, home);
  picker.show(regionNames(), report);
  const isChanged = await confirmAction({
    title: `Change the regions of ${labelOf(known.filesystem)}`,
    text: "Content moves in the background. Mounts in a region that you exclude stop working, and lose their uncommitted changes.",
    label: "Change",
    fields: [roles, el("label", { class: "field" }, "Home region", home)],
    action: async () => {
      if (picker.problem) throw new Error(picker.problem);
      report = await api("PATCH", route("regions"), { json: { ...picker.value, home: home.value }, timeoutMs: WRITE_TIMEOUT_MS });
    },
  });
  if (!isChanged) return;
  toast("Changed the regions.");
  if (!byId("regions").hidden) area.reload();
}

async function warm(path, signal) {
  const show = (text, tone = "") => update(byId("warm-status"), el("p", { class: `notice ${tone}` }, text));
  let [files, bytes, links, step] = [0, 0, 0, null];
  const done = () => `${formatCount(files, "file")}, ${formatBytes(bytes)}`;
  try {
    do {
      show(`Warming… ${done()}`);
      step = await api("POST", route(`warm${toUrl(path)}`), { query: { cursor: step?.next_cursor }, signal, timeoutMs: WARM_STEP_TIMEOUT_MS });
      files += step.files;
      bytes += step.bytes;
      links += step.broken_links;
    } while (step.next_cursor);
  } catch (error) {
    return signal.aborted ? show(`Stopped after ${done()}.`) : update(byId("warm-status"), errorNotice("Cannot warm the cache", error));
  }
  const result = `Warmed v${step.version}: ${done()}.`;
  if (links > 0) return show(`${result} ${formatCount(links, "link")} to nothing in the volume skipped.`, "warn");
  if (files === 0) return show("Nothing was warmed: there are no files at this path.", "warn");
  // The nodes' shares are not equal, so one fills before the total is reached.
  if (step.cache_bytes == null || bytes <= (step.cache_bytes * 7) / 8) show(result, "good");
  else show(`${result} The cache holds about ${formatBytes(step.cache_bytes)}, so some of it may have been evicted.`, "warn");
}

byId("change-regions").addEventListener("click", changeRegions);

byId("warm-form").addEventListener("submit", async (event) => {
  event.preventDefault();
  if (warming) return warming.abort();
  warming = new AbortController();
  update(byId("warm-submit"), "Stop");
  await warm(resolve("/", fromText(byId("warm-path").value)), warming.signal);
  warming = null;
  update(byId("warm-submit"), "Warm");
});

export const regionsPanel = {
  show() {
    byId("warm").hidden = isOutside();
    byId("import").hidden = !known.mayWrite;
    update(byId("warm-title"), `Warm ${ownRegion() ?? "this region"}`);
    update(byId("import-snippet"), `atoll volume import ${labelOf(known.filesystem)} s3://BUCKET/PREFIX${commandOptions()}`);
    area.show({ failure: "Cannot read the regions", everyMs: POLL_MS, load });
  },
  stop: () => area.stop(),
};
