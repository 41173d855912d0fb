// The buttons that inject and heal faults on a local cluster, and the marks that faults leave on the charts.
import { api } from "./api.js";
import { enableMapDialog } from "./compare-map.js";
import { badge, byId, el, update } from "./dom.js";
import { moveTo, onCluster, originOf } from "./live.js";

const SLOW_MS = 300;
const MARKS_KEPT = 50;

/** Faults, heals and map edits as {time, label, isFault}, oldest first. Faults come from the cluster's status, so the CLI's show too. */
export const marks = [];

let cluster;
/** The text that describes the request in flight. */
let progress;
/** The newest fault from this page. The status reports it a few seconds after it took effect. */
let injected;

function describe({ kind, regions, rtt_ms }) {
  const effect = { kill: "killed", isolate: "cut off", partition: "partitioned", slow: `+${rtt_ms} ms` }[kind] ?? kind;
  const order = cluster.regions.map((region) => region.name);
  return `${regions.toSorted((a, b) => order.indexOf(a) - order.indexOf(b)).join(" ↔ ")} ${effect}`;
}

const activeFaults = () => cluster.faults?.map(describe) ?? [];
const primaryRegion = () => cluster.regions[0].name;
const servingRegion = () => cluster.nodes.find((node) => node.id === cluster.node)?.region;

onCluster((status) => {
  const before = cluster && activeFaults();
  cluster = status;
  if (!before) return;
  const [active, now] = [activeFaults(), performance.now()];
  if (before.some((label) => !active.includes(label))) marks.push({ time: now, label: "healed", isFault: false });
  for (const label of active.filter((each) => !before.includes(each))) {
    marks.push({ time: injected?.label === label ? injected.time : now, label, isFault: true });
    injected = null;
  }
  marks.splice(0, marks.length - MARKS_KEPT);
});

function render() {
  const active = activeFaults();
  const idle = active.length === 0 && !progress && el("span", { class: "muted" }, "No active faults");
  update(byId("active-faults"), active.map((label) => badge(label, "bad")), progress && el("span", { class: "progress" }, progress), idle);
  // Unlike `disabled`, this keeps the keyboard focus on the button.
  for (const [kind, fault] of Object.entries(selectedFaults())) {
    byId(kind).ariaDisabled = Boolean(progress) || active.includes(describe(fault));
  }
  byId("heal").ariaDisabled = Boolean(progress);
  byId("heal").classList.toggle("primary", active.length > 0);
}

function selectedFaults() {
  return {
    kill: { kind: "kill", regions: [primaryRegion()] },
    isolate: { kind: "isolate", regions: [byId("isolate-region").value] },
    slow: { kind: "slow", regions: byId("slow-link").value.split(" ↔ "), rtt_ms: SLOW_MS },
  };
}

function showMessage(text, tone = "") {
  Object.assign(byId("fault-message"), { textContent: text, className: `notice ${tone}`, hidden: !text });
}

async function run(description, failure, action) {
  progress = description;
  showMessage("");
  render();
  try {
    await action();
  } catch (error) {
    injected = null;
    showMessage(`${failure}. ${error.message}`, "bad");
  }
  progress = null;
  render();
}

/** A node outside `region` that can serve this page, if possible outside the primary region too. */
function nodeOutside(region) {
  const others = cluster.nodes.filter((node) => node.region !== region && originOf(node));
  const ready = others.filter((node) => node.reachable && node.state === "ready");
  // A busy node can miss one status request. If it is really down, `moveTo` fails and the page stays.
  return ready.find((node) => node.region !== primaryRegion()) ?? ready[0] ?? others.find((node) => node.gossip === "alive");
}

function inject(fault) {
  const target = fault.regions.join(" ↔ ");
  const [verb, doing] = { kill: ["kill", "Killing"], isolate: ["cut off", "Cutting off"], slow: ["slow", "Slowing"] }[fault.kind];
  if (fault.kind !== "slow" && target === servingRegion()) {
    return run("Moving to another region…", `Cannot ${verb} ${target}`, async () => {
      const node = nodeOutside(target);
      if (!node) throw new Error("It serves this page, and no other region is reachable. Heal first.");
      await moveTo(node, `/compare?moved=${fault.kind}&from=${encodeURIComponent(target)}`);
    });
  }
  injected = { label: describe(fault), time: performance.now() };
  return run(`${doing} ${target}…`, `Cannot ${verb} ${target}`, () => api("POST", "/faults", { json: fault, timeoutMs: 60000 }));
}

/**
 * Moves the page out of the primary region now, so that killing that region later keeps the charts' history.
 * Resolves to whether the page is leaving.
 */
export async function leavePrimaryRegion(status) {
  cluster ??= status;
  const node = servingRegion() === primaryRegion() && nodeOutside(primaryRegion());
  // Moving again would trap the Back button.
  const isReturn = performance.getEntriesByType("navigation")[0]?.type === "back_forward";
  if (!node || isReturn || new URLSearchParams(location.search).has("moved")) return false;
  return moveTo(node, "/compare").then(() => true, () => false);
}

/** After a move at a click, the query selects the fault and explains. It never injects one: any site can link here. */
function explainMove(regions) {
  const query = new URLSearchParams(location.search);
  const [kind, from] = [query.get("moved"), query.get("from")];
  history.replaceState(null, "", location.pathname);
  if (!["kill", "isolate"].includes(kind) || !regions.includes(from)) return;
  if (kind === "isolate") byId("isolate-region").value = from;
  showMessage(`This page moved from ${from} to a node in ${servingRegion()}. Press “${byId(kind).textContent}” again.`);
}

export function showFaultControls(status) {
  cluster ??= status;
  const regions = cluster.regions.map((region) => region.name);
  const links = regions.flatMap((from, index) => regions.slice(index + 1).map((to) => `${from} ↔ ${to}`));
  const options = (names) => names.map((name) => el("option", { value: name }, name));
  update(byId("kill"), `Kill ${primaryRegion()}`);
  update(byId("isolate-region"), options(regions));
  update(byId("slow-link"), options(links));
  byId("isolate-region").value = regions.findLast((region) => region !== servingRegion());

  const onPress = (id, action) => byId(id).addEventListener("click", () => byId(id).ariaDisabled !== "true" && action());
  for (const kind of ["kill", "isolate", "slow"]) onPress(kind, () => inject(selectedFaults()[kind]));
  onPress("heal", () => run("Healing…", "Cannot heal", () => api("DELETE", "/faults", { timeoutMs: 90000 })));
  enableMapDialog(() => marks.push({ time: performance.now(), label: "latency changed", isFault: false }));
  byId("faults").addEventListener("change", render);
  byId("faults").hidden = false;
  explainMove(regions);
  render();
  onCluster(render);
}
