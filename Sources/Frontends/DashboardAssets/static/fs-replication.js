// The Replication tab of a volume: how far each region is behind, and the state of each replica.
import { badge, byId } from "./dom.js";
import { formatBytes, formatCount, formatMs } from "./format.js";
import { Area, tableCard } from "./fs-area.js";
import { known, nodeName, reading } from "./fs-client.js";

const POLL_MS = 2000;
const LAG_COLUMNS = {
  Region: "nowrap lead",
  State: "",
  Version: "number wide-only",
  "Commits behind": "number wide-only",
  "Data behind": "number wide-only",
  Lag: "number",
};
const REPLICA_COLUMNS = { Node: "nowrap lead", State: "", Region: "nowrap wide-only", Role: "", Version: "number wide-only" };

const area = new Area(byId("replication"));

function lagRow({ region, version, lag_s, lag_commits, lag_bytes, in_touch }) {
  const state = lag_commits > 0 ? badge("Catching up", "warn") : badge("Up to date", "good");
  const lag = lag_commits > 0 ? [formatCount(lag_commits), formatBytes(lag_bytes), formatMs(lag_s * 1000)] : ["0", "0 B", "0 s"];
  return [region, in_touch ? state : badge("Unreachable", "bad"), `v${version}`, ...lag];
}

function replicaRow({ node, region, voter, reachable, version }) {
  const role = voter ? "Voter" : "Learner";
  const state = reachable ? badge("Reachable", "good") : badge("Unreachable", "bad");
  return [nodeName(node), state, region, node === known.usage.leader ? "Leader" : role, version == null ? "–" : `v${version}`];
}

async function load(signal, draw) {
  const { lag, latest } = await reading(signal, (perform) => perform("session_status"));
  const note = `Lag is relative to v${latest}, the newest version that this node knows. An unreachable region shows its last report.`;
  draw(
    tableCard("Lag by region", LAG_COLUMNS, lag.map(lagRow), note),
    known.usage && tableCard("Replicas", REPLICA_COLUMNS, known.usage.replicas.map(replicaRow)),
  );
}

export const replicationPanel = {
  show: () => area.show({ failure: "Cannot read the replication lag", everyMs: POLL_MS, load }),
  stop: () => area.stop(),
};
