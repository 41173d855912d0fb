// The Overview page: the summary, the problems and the nodes, redrawn on each event.
import { badge, byId, el, icon, update } from "./dom.js";
import { errorNotice } from "./feedback.js";
import { healthBadge } from "./filesystems.js";
import { formatBytes, formatCount, formatMs } from "./format.js";
import { onCluster, onConnection } from "./live.js";
import "./overview-leaders.js";
import { partialFaults, showRegions } from "./overview-regions.js";
import { showTimeline } from "./overview-timeline.js";

const GOSSIP_TONES = { alive: "good", suspect: "warn", dead: "bad" };

const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

function showSummary({ nodes, regions, storage, catalog }) {
  const tile = (id, value, ...detail) => update(byId(`stat-${id}`), value, el("small", {}, ...detail));
  const reachable = nodes.filter((node) => node.reachable);
  const regionsUp = regions.filter((region) => reachable.some((node) => node.region === region.name));
  const reachability = (up, all) => (up.length === all.length ? "All reachable" : badge(`${all.length - up.length} unreachable`, "bad"));
  const leader = nodes.find((node) => node.id === catalog.leader);
  tile("nodes", formatCount(nodes.length), reachability(reachable, nodes));
  tile("regions", formatCount(regions.length), reachability(regionsUp, regions));
  tile("storage", formatBytes(storage.bytes), `${formatCount(storage.volumes, "volume")} · ${formatCount(storage.nfs)} NFS`);
  const health = catalog.health === "ok" ? formatCount(catalog.voters.length, "voter") : healthBadge(catalog.health);
  tile("catalog", leader?.name ?? "None", health);
}

/** The node marks commands with backticks. */
const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? el("code", {}, part) : part));

function problemItem({ severity, message, hint }) {
  return el(
    "li",
    {},
    badge(capitalized(severity), severity === "critical" ? "bad" : "warn"),
    el("div", {}, el("p", { class: "name" }, withCode(message)), hint && el("p", { class: "muted name" }, withCode(hint))),
  );
}

function showProblems({ problems }) {
  byId("attention-head").hidden = problems.length === 0;
  update(byId("problem-count"), formatCount(problems.length, "problem"));
  const allClear = el("p", { class: "summary-line all-clear" }, icon("check"), "Nothing needs attention.");
  // A long list scrolls, so it needs the focus.
  update(byId("problems"), problems.length ? el("ul", { class: "problems", tabindex: 0 }, problems.map(problemItem)) : allClear);
}

/** Gossip's state, and what gossip does not show: a node can be alive to its peers and unreachable from here, or halted. */
function stateBadges(node) {
  const others = new Set([node.state, node.membership].filter((state) => state && state !== "ready" && state !== "active"));
  return [
    badge(capitalized(node.gossip), GOSSIP_TONES[node.gossip]),
    !node.reachable && node.gossip === "alive" && badge("Unreachable", "bad"),
    ...[...others].map((state) => badge(capitalized(state), state === "halted" ? "bad" : "warn")),
  ];
}

function faultBadge(text, faults) {
  return faults.length > 0 && el("span", { class: "badge warn", title: faults.map((fault) => fault.condition).join("\n") }, text);
}

function diskUse({ name, disk_bytes: total, free_bytes: free }) {
  if (!total || free == null) return "–";
  const percent = Math.round((100 * (total - free)) / total);
  return el(
    "div",
    { class: "disk" },
    el("meter", { max: 100, low: 80, high: 90, optimum: 0, value: percent, "aria-label": `Disk use of ${name}` }),
    el("span", {}, `${percent}%`),
    el("span", { class: "muted wide-only" }, `${formatBytes(free)} free`),
  );
}

function nodeRow(node, cluster) {
  const isServing = node.id === cluster.node;
  const leadsCatalog = node.id === cluster.catalog.leader;
  const leads = [leadsCatalog && badge("Catalog", "volume"), node.leads > 0 && formatCount(node.leads, "file system")];
  const stall = faultBadge("Stalled", partialFaults(cluster, "stalled_disk", [node]));
  const cut = faultBadge("Link cut", partialFaults(cluster, "cut_link", [node]));
  return el(
    "tr",
    {},
    el("th", { scope: "row" }, el("div", { class: "row" }, el("span", {}, node.name), isServing && badge("Serves this page"))),
    el("td", { class: "wide-only" }, node.region),
    el("td", {}, el("div", { class: "row" }, stateBadges(node), cut)),
    el("td", {}, el("div", { class: "row" }, diskUse(node), stall)),
    el("td", { class: "number wide-only" }, formatMs(node.reachable && !isServing ? node.rtt_ms : null)),
    el("td", {}, leads.some(Boolean) ? el("div", { class: "row" }, leads) : "–"),
  );
}

let isLoaded = false;

onCluster((cluster) => {
  isLoaded = true;
  showSummary(cluster);
  showProblems(cluster);
  showRegions(cluster);
  showTimeline(cluster);
  update(byId("nodes"), ...cluster.nodes.map((node) => nodeRow(node, cluster)));
  update(byId("viewpoint"), `As seen from ${cluster.nodes.find((node) => node.id === cluster.node)?.name ?? "this node"}`);
  update(byId("version"), `Atoll ${cluster.version}`);
});

// Without events the page cannot know that all is well, so it withdraws the all-clear line. The stream reconnects by itself.
onConnection((isConnected) => {
  byId("main").classList.toggle("stale", !isConnected);
  if (isConnected) return;
  byId("attention-head").hidden = true;
  const text = "The cluster's state is unknown until this node responds.";
  update(byId("problems"), el("p", { class: "summary-line muted" }, text));
  if (isLoaded) return;
  update(byId("map"), errorNotice("Cannot load the cluster's status", new Error("The node does not respond."), () => location.reload()));
  update(byId("nodes"));
  update(byId("timeline-state"), el("p", { class: "summary-line muted" }, "Unknown"));
  document.querySelectorAll(".stats small").forEach((detail) => update(detail, "Unknown"));
});
