// The state of regions and of the links between them, as a map and as a table.
import { badge, byId, el, update } from "./dom.js";
import { formatCount, formatMs } from "./format.js";
import { drawMap } from "./map.js";

/** With more regions than this, the links between all pairs are too dense to read. */
const MESH_REGIONS_MAX = 4;
const ALL = "";

let cluster;

function hasFault(kind, ...names) {
  return cluster.faults?.some((fault) => fault.kind === kind && names.every((name) => fault.regions.includes(name)));
}

const involves = (fault, nodes) => nodes.some(({ name }) => name === fault.node || name === fault.peer);

/** The partial faults that involve one of `nodes`. The cluster detects these, whereas `faults` lists the injected ones. */
export function partialFaults(status, kind, nodes) {
  return status.partial_faults?.filter((fault) => fault.kind === kind && involves(fault, nodes)) ?? [];
}

/** A note such as "a-2: disk stalled" for a region with these nodes, or null if none has the fault. */
function faultNote(kind, text, nodes) {
  const affected = nodes.filter((node) => partialFaults(cluster, kind, [node]).length > 0);
  if (affected.length === 0) return null;
  return nodes.length === 1 ? text : `${affected.length === 1 ? affected[0].name : formatCount(affected.length, "node")}: ${text}`;
}

function describeRegion(region) {
  const nodes = cluster.nodes.filter((node) => node.region === region.name);
  const partial = faultNote("stalled_disk", "disk stalled", nodes) ?? faultNote("cut_link", "link cut", nodes);
  const working = nodes.filter((node) => node.reachable && node.state !== "halted");
  const isReachable = nodes.some((node) => node.reachable);
  let state = { tone: "good", note: null };
  if (hasFault("kill", region.name)) state = { tone: "bad", note: "stopped" };
  else if (hasFault("isolate", region.name)) state = { tone: "bad", note: "cut off" };
  else if (!isReachable) state = { tone: "bad", note: "unreachable" };
  else if (working.length < nodes.length) state = { tone: "warn", note: `${working.length} of ${nodes.length} nodes up` };
  else if (partial) state = { tone: "warn", note: partial };
  return {
    ...region,
    ...state,
    nodes,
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

/** One relay by its name, and several by their region or their number. */
function relayText(faults) {
  const relays = [...new Set(faults.map((fault) => fault.relay).filter(Boolean))];
  if (relays.length === 0) return "no relay";
  if (relays.length === 1) return `via ${relays[0]}`;
  const regions = new Set(relays.map((name) => cluster.nodes.find((node) => node.name === name)?.region));
  return `via ${(regions.size === 1 && [...regions][0]) || formatCount(relays.length, "node")}`;
}

/** The detected cut between two regions, or within one, or null. A pair of nodes counts once, whichever directions fail. */
function describeCut(from, to) {
  const isIn = (region, name) => region.nodes.some((node) => node.name === name);
  const joins = ({ node, peer }) => (isIn(from, node) && isIn(to, peer)) || (isIn(to, node) && isIn(from, peer));
  const faults = partialFaults(cluster, "cut_link", from.nodes).filter(joins);
  if (faults.length === 0) return null;
  const cut = new Set(faults.map(({ node, peer }) => JSON.stringify([node, peer].sort()))).size;
  const all = from === to ? (from.nodes.length * (from.nodes.length - 1)) / 2 : from.nodes.length * to.nodes.length;
  const [tone, text] = cut < all ? ["warn", `${cut} of ${all} cut`] : ["bad", "cut"];
  const detail = relayText(faults);
  const place = from === to ? `within ${from.name}` : `between ${from.name} and ${to.name}`;
  return { tone, text, detail, description: `Links ${place}: ${text}, ${detail}.` };
}

/** A broken link shows no time, because its last measurement is from before it broke. */
function describeLink(from, to) {
  const link = (tone, text, isFault = false) => ({ from: from.name, to: to.name, tone, text, isFault });
  const ends = [from, to];
  const cut = describeCut(from, to);
  if (hasFault("partition", from.name, to.name)) return { ...cut, ...link("bad", "cut", true) };
  if (ends.some((end) => hasFault("isolate", end.name))) return link("bad", "cut");
  if (ends.some((end) => hasFault("kill", end.name))) return link("bad", "down");
  if (cut) return { ...cut, ...link(cut.tone, cut.text, true) };
  if (from.isLost && to.isLost) return link("unknown", "unknown");
  if (from.isLost || to.isLost || (ends.some((end) => end.isServing) && ends.some((end) => !end.isReachable))) return link("bad", "down");
  const ms = roundTrip(from, to);
  if (hasFault("slow", from.name, to.name)) return link("warn", ms == null ? "slowed" : `${formatMs(ms)}, slowed`, true);
  return ms == null ? link("unknown", "measuring") : link("good", formatMs(ms));
}

function matrixCell(from, to) {
  const link = from === to ? describeCut(from, to) : describeLink(from, to);
  if (!link) return el("td", { class: "number muted" }, formatMs(from.isReachable ? roundTrip(from, to) : null));
  const { tone, text, detail } = link;
  const value = tone === "bad" || tone === "warn" ? badge(text, tone) : text;
  return el("td", { class: tone === "unknown" ? "number muted" : "number" }, value, detail && el("small", { class: "muted" }, detail));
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
  const stalls = partialFaults(cluster, "stalled_disk", cluster.nodes).map((fault) => `The disk of ${fault.node} is stalled.`);
  const cuts = [...links, ...regions.map((region) => describeCut(region, region))].map((link) => link?.description);
  const description = [...stalls, ...cuts].filter(Boolean).join(" ");
  drawMap(byId("map"), { regions, links, description, selected: origin, onSelect: select });
  showMatrix(regions);
}

/** @param status The body of GET /v1/cluster. */
export function showRegions(status) {
  cluster = status;
  draw();
}

byId("origin").addEventListener("change", draw);
addEventListener("resize", draw);
