// The state of regions and of the links between them, as a map and as a table.
import { badge, byId, el, update } from "./dom.js";
import { formatMs } from "./format.js";
import { drawMap } from "./map.js";

/** With more regions than this, the links between all pairs are too dense to read. */
const MESH_REGIONS_MAX = 4;
const ALL = "";

let cluster;

function hasFault(kind, ...names) {
  return cluster.faults?.some((fault) => fault.kind === kind && names.every((name) => fault.regions.includes(name)));
}

function describeRegion(region) {
  const nodes = cluster.nodes.filter((node) => node.region === region.name);
  const working = nodes.filter((node) => node.reachable && node.state !== "halted");
  const isReachable = nodes.some((node) => node.reachable);
  let state = { tone: "good", note: null };
  if (hasFault("kill", region.name)) state = { tone: "bad", note: "stopped" };
  else if (hasFault("isolate", region.name)) state = { tone: "bad", note: "cut off" };
  else if (!isReachable) state = { tone: "bad", note: "unreachable" };
  else if (working.length < nodes.length) state = { tone: "warn", note: `${working.length} of ${nodes.length} nodes up` };
  return {
    ...region,
    ...state,
    isReachable,
    isServing: nodes.some((node) => node.id === cluster.node),
    // Gossip also probes through other nodes, so it distinguishes a lost region from one broken link.
    isLost: !isReachable && !nodes.some((node) => node.gossip === "alive"),
  };
}

/** The median as measured in `from`, or else in `to`. */
function roundTrip(from, to) {
  const measured = (a, b) => cluster.pairs.find((pair) => pair.from === a.name && pair.to === b.name)?.median_ms;
  return measured(from, to) ?? measured(to, from);
}

/** A broken link shows no time, because its last measurement is from before it broke. */
function describeLink(from, to) {
  const link = (tone, text, isFault = false) => ({ from: from.name, to: to.name, tone, text, isFault });
  const ends = [from, to];
  if (hasFault("partition", from.name, to.name)) return link("bad", "cut", true);
  if (ends.some((end) => hasFault("isolate", end.name))) return link("bad", "cut");
  if (ends.some((end) => hasFault("kill", end.name))) return link("bad", "down");
  if (from.isLost && to.isLost) return link("unknown", "unknown");
  if (from.isLost || to.isLost || (ends.some((end) => end.isServing) && ends.some((end) => !end.isReachable))) return link("bad", "down");
  const ms = roundTrip(from, to);
  if (hasFault("slow", from.name, to.name)) return link("warn", ms == null ? "slowed" : `${formatMs(ms)}, slowed`, true);
  return ms == null ? link("unknown", "measuring") : link("good", formatMs(ms));
}

function matrixCell(from, to) {
  if (from === to) return el("td", { class: "number muted" }, formatMs(from.isReachable ? roundTrip(from, to) : null));
  const { tone, text } = describeLink(from, to);
  return el("td", { class: tone === "unknown" ? "number muted" : "number" }, tone === "bad" || tone === "warn" ? badge(text, tone) : text);
}

function showMatrix(regions) {
  const heading = (region) => el("th", { scope: "row" }, `${region.name} `, region.note && badge(region.note, region.tone));
  const columns = regions.map((region) => el("th", { scope: "col", class: "number" }, region.name));
  byId("matrix").hidden = regions.length < 2;
  update(byId("matrix-head"), el("tr", {}, el("th", { scope: "col" }, "Median round trip"), columns));
  update(byId("matrix-body"), ...regions.map((from) => el("tr", {}, heading(from), regions.map((to) => matrixCell(from, to)))));
}

/** Fills the menu, and returns the region whose links the map shows. */
function showOrigins(regions) {
  const menu = byId("origin");
  const choices = [...(regions.length <= MESH_REGIONS_MAX ? [ALL] : []), ...regions.map((region) => region.name)];
  const chosen = menu.options.length > 0 && choices.includes(menu.value) ? menu.value : choices[0];
  update(menu, ...choices.map((name) => el("option", { value: name }, name || "All regions")));
  if (menu.value !== chosen) menu.value = chosen;
  byId("origin-field").hidden = regions.length < 3;
  return chosen;
}

function select(name) {
  const menu = byId("origin");
  menu.value = menu.value === name && menu.options[0].value === ALL ? ALL : name;
  draw();
}

function draw() {
  if (!cluster) return;
  const regions = cluster.regions.map(describeRegion);
  const origin = showOrigins(regions);
  const pairs = regions.flatMap((a, index) => regions.slice(index + 1).map((b) => (b.name === origin ? [b, a] : [a, b])));
  const links = pairs.map(([from, to]) => describeLink(from, to)).filter((link) => origin === ALL || link.from === origin || link.isFault);
  drawMap(byId("map"), { regions, links, selected: origin, onSelect: select });
  showMatrix(regions);
}

/** @param status The body of GET /v1/cluster. */
export function showRegions(status) {
  cluster = status;
  draw();
}

byId("origin").addEventListener("change", draw);
addEventListener("resize", draw);
