// Side by side: runs the probe while the page is in use, and shows its results.
import { access } from "./access.js";
import { api } from "./api.js";
import { WINDOW_MS, availabilityChart, latencyChart, latencyValues } from "./compare-charts.js";
import { leavePrimaryRegion, marks, showFaultControls } from "./compare-faults.js";
import { KINDS, Probe, ROUND_MS } from "./compare-probe.js";
import { comparison, isOverdue, verdict } from "./compare-samples.js";
import { byId, el, icon, update } from "./dom.js";
import { emptyState, errorNotice } from "./feedback.js";
import { onCluster } from "./live.js";

/** A short visit to another tab leaves no gap in the charts. */
const HIDDEN_LIMIT_MS = 30000;

/** For each kind: its `rounds`, the `latest` one while the probe measures, and otherwise the `problem`, if any. */
const results = Object.fromEntries(KINDS.map((kind) => [kind, { rounds: [] }]));
let cluster, environment, probe, leader, hiddenTimer;
/** The time at which the user paused. The charts stay there. */
let pausedAt = null;

function renderStatus(kind) {
  const { latest, problem } = results[kind];
  let status = { tone: "", headline: "Starting", detail: ": creating temporary storage…" };
  if (pausedAt != null) status = { tone: "", headline: "Paused", detail: ". The probe removes its data when it stops." };
  else if (problem) status = { tone: "warn", headline: "Retrying", detail: `. ${problem}` };
  else if (latest) status = verdict(kind, latest, cluster, leader);
  // An outage stays on display until a request succeeds.
  if (latest && status.tone !== "bad" && isOverdue(latest, performance.now())) {
    status = { tone: "warn", headline: "Waiting", detail: " for a response from at least one region…" };
  }
  const symbol = icon({ good: "check", warn: "alert", bad: "close" }[status.tone] ?? "history");
  byId(`${kind}-status`).className = `verdict ${status.tone}`;
  update(byId(`${kind}-status`), symbol, el("span", {}, el("strong", {}, status.headline), status.detail));
}

/** The rounds since the last fault or heal. Empty unless the probe is measuring and its responses arrive on time. */
function currentRounds(kind) {
  const { rounds, latest } = results[kind];
  if (!latest || isOverdue(latest, performance.now())) return [];
  return rounds.filter((round) => marks.every((mark) => mark.time <= round.start));
}

function render() {
  if (document.hidden) return;
  const regions = cluster.regions.map((region) => region.name);
  const operation = byId("operation").querySelector(":checked").value;
  for (const kind of KINDS) {
    const { rounds, latest } = results[kind];
    const view = { width: byId(`${kind}-latency`).clientWidth, now: pausedAt ?? performance.now(), regions, rounds };
    view.marks = marks.filter((mark) => mark.time <= view.now);
    renderStatus(kind);
    update(byId(`${kind}-values`), latencyValues(regions, latest, operation));
    update(byId(`${kind}-latency`), latencyChart(view, operation));
    update(byId(`${kind}-availability`), availabilityChart(view));
  }
  update(byId("faster"), comparison(currentRounds("volume"), currentRounds("nfs"), regions));
  update(byId("pause"), pausedAt == null ? "Pause" : "Resume");
}

function startProbe() {
  if (probe || pausedAt != null || document.hidden) return;
  probe = new Probe({
    environment,
    region: cluster.regions[0].name,
    onRound(kind, round) {
      const recent = results[kind].rounds.filter((old) => old.end > round.end - WINDOW_MS);
      results[kind] = { rounds: [...recent, round], latest: round };
    },
    onProblem: (kind, problem) => (results[kind] = { rounds: results[kind].rounds, problem }),
    onLeader: (node) => (leader = node),
    onLost() {
      stopProbe();
      startProbe();
    },
  });
}

function stopProbe() {
  probe?.stop();
  probe = leader = null;
  for (const kind of KINDS) results[kind] = { rounds: results[kind].rounds };
}

function showComparison() {
  byId("pause").addEventListener("click", () => {
    pausedAt = pausedAt == null ? performance.now() : null;
    stopProbe();
    startProbe();
    render();
  });
  document.addEventListener("visibilitychange", () => {
    clearTimeout(hiddenTimer);
    if (document.hidden) hiddenTimer = setTimeout(stopProbe, HIDDEN_LIMIT_MS);
    startProbe();
  });
  addEventListener("pagehide", stopProbe);
  addEventListener("pageshow", startProbe);
  addEventListener("resize", render);
  byId("operation").addEventListener("change", render);
  setInterval(render, ROUND_MS / 2);

  update(byId("primary"), cluster.regions[0].name);
  byId("placeholder").hidden = true;
  byId("comparison").hidden = byId("pause").hidden = false;
  startProbe();
  render();
}

/** The environment for the probe's app: `main` if the token may manage it. */
async function chooseEnvironment(rights) {
  const { environments } = await api("GET", "/environments");
  const names = environments.map(({ name }) => name).filter(rights.mayManage);
  return names.includes("main") ? "main" : names[0];
}

async function load() {
  update(byId("placeholder"), el("p", { class: "empty" }, "Loading…"));
  let rights;
  try {
    rights = await access();
    [environment, cluster] = await Promise.all([chooseEnvironment(rights), api("GET", "/cluster")]);
  } catch (error) {
    return update(byId("placeholder"), errorNotice("Cannot load the comparison", error, load));
  }
  if (!environment) {
    const why = "The probe creates a temporary volume and network file system, so it needs write access to an environment.";
    return update(byId("placeholder"), emptyState("lock", "This token cannot run the probe", why, "Log in with a token that has it."));
  }
  onCluster((status) => (cluster = status));

  if (cluster.regions.length === 1) byId("one-region").hidden = false;
  else if (!rights.admin || !cluster.faults) byId("no-faults").hidden = false;
  else if (await leavePrimaryRegion(cluster)) return addEventListener("pageshow", (event) => event.persisted && location.reload());
  else showFaultControls(cluster);
  showComparison();
}

load();
