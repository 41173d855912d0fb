// Running apps with the ephemeral file systems that they own, and the apps that stopped last.
import { access } from "./access.js";
import { api } from "./api.js";
import { badge, byId, el, icon, update } from "./dom.js";
import { confirmAction, toast } from "./feedback.js";
import { KIND_NAMES, pageOf } from "./filesystems.js";
import { formatCount, formatTime } from "./format.js";
import { updateRows, watchCatalog } from "./storage-lists.js";

const RUNNING_STEP = 50;
const STOPPED_LIMIT = 20;
/** The confirmation names this many file systems, and counts the rest. */
const NAMED_LIMIT = 5;
const OUTCOMES = { finished: ["Finished", "good"], stopped: ["Stopped"], expired: ["Lease expired", "warn"] };

let apps, rights;
let runningLimit = RUNNING_STEP;

/** The label replaces the table's head on a narrow screen. */
const cell = (label, classes, ...children) => el("td", { "data-label": label, class: classes }, ...children);

function appCell({ id, name, description }) {
  const about = description && el("p", { class: "name" }, description);
  return el("td", {}, el("strong", { class: "name" }, name), about, el("span", { class: "id mono muted" }, id));
}

function ownedList({ filesystems, environment }) {
  if (filesystems.length === 0) return el("span", { class: "muted" }, "None");
  const items = filesystems.map((id) => {
    const kind = id.startsWith("vo-") ? "volume" : "nfs";
    const href = pageOf({ id, kind, environment });
    return el("li", {}, el("a", { class: `mono name ${kind}`, href, title: `Ephemeral ${KIND_NAMES[kind]}` }, icon(kind), id));
  });
  return el("ul", {}, items);
}

function consequences({ filesystems }) {
  if (filesystems.length === 0) return "The app's lease ends. It owns no file systems, so nothing is deleted.";
  const rest = filesystems.length - NAMED_LIMIT;
  const lines = [...filesystems.slice(0, NAMED_LIMIT), ...(rest > 0 ? [`and ${formatCount(rest)} more`] : [])];
  const owned = filesystems.length === 1 ? "ephemeral file system" : `${formatCount(filesystems.length)} ephemeral file systems`;
  return `This permanently deletes the app's ${owned}, with all data:\n\n${lines.join("\n")}`;
}

/** Takes an id, because a row outlives the record that it was built from. */
async function stop(id) {
  const app = apps.find((each) => each.id === id);
  const action = () => api("POST", `/apps/${id}/stop`, { json: {}, timeoutMs: 30000 });
  if (!(await confirmAction({ title: `Stop ${app.name}?`, text: consequences(app), label: "Stop app", action }))) return;
  toast(`Stopped ${app.name}`);
  // The button that had the focus disappears with its row.
  byId("running-title").focus({ preventScroll: true });
  refresh();
}

function runningRow(app) {
  const button = { type: "button", class: "danger", "aria-label": `Stop ${app.name}`, onclick: () => stop(app.id) };
  return el(
    "tr",
    { "data-id": app.id },
    appCell(app),
    cell("Environment", "name", app.environment),
    cell("Storage", null, ownedList(app)),
    cell("Tasks", "number", formatCount(app.tasks)),
    cell("Lease", "lease number", `${formatCount(app.lease_s)} s`),
    cell("Started", "muted", formatTime(app.created_at)),
    el("td", { class: "stop" }, rights.mayManage(app.environment) && el("button", button, "Stop")),
  );
}

function stoppedRow(app) {
  return el(
    "tr",
    { "data-id": app.id },
    appCell(app),
    cell("Environment", "name", app.environment),
    cell("Outcome", null, badge(...(OUTCOMES[app.state] ?? [app.state]))),
    cell("Started", "muted", formatTime(app.created_at)),
    cell("Ended", "muted", formatTime(app.stopped_at)),
  );
}

function render() {
  const running = apps.filter((app) => app.state === "running");
  updateRows(byId("running-rows"), running.slice(0, runningLimit).map(runningRow));
  update(byId("running-count"), running.length > 0 && formatCount(running.length, "app"));
  byId("running-list").hidden = running.length === 0;
  byId("more").hidden = running.length <= runningLimit;

  const stopped = apps.filter((app) => app.state !== "running").sort((a, b) => b.stopped_at_ns - a.stopped_at_ns);
  updateRows(byId("stopped-rows"), stopped.slice(0, STOPPED_LIMIT).map(stoppedRow));
  update(byId("stopped-count"), stopped.length > STOPPED_LIMIT && `Last ${STOPPED_LIMIT} of `, formatCount(stopped.length, "app"));
  byId("stopped").hidden = stopped.length === 0;
}

byId("more").firstElementChild.addEventListener("click", () => {
  runningLimit += RUNNING_STEP;
  render();
});

const refresh = watchCatalog("apps", byId("running"), async () => {
  let environments;
  [{ apps }, { environments }, rights] = await Promise.all([api("GET", "/apps"), api("GET", "/environments"), access()]);
  render();
  const isEmpty = byId("running-list").hidden;
  byId("loading").hidden = true;
  byId("no-apps").hidden = !isEmpty || environments.length === 0;
  byId("no-access").hidden = !isEmpty || environments.length > 0;
});
