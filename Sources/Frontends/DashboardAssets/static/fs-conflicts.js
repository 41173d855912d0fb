// The Conflicts tab of a volume: conflicts between commits, and changes that were set aside.
import { byId, el } from "./dom.js";
import { confirmAction, emptyState } from "./feedback.js";
import { formatBytes, formatCount } from "./format.js";
import { Area, footnote, table } from "./fs-area.js";
import { known, reading, writing } from "./fs-client.js";
import { fromField, toText } from "./fs-paths.js";
import { placeLink } from "./fs-place.js";

const POLL_MS = 4000;
const CONFLICTS_MAX = 500;
const FETCHED_MAX = 2000;
const COLUMNS = { Path: "fill name", "Losing content": "nowrap", Size: "number muted wide-only", Actions: "actions" };

const area = new Area(byId("conflicts"));

const DISMISS = {
  label: "Dismiss",
  operation: "resolve_conflict",
  subject: "the conflict on",
  text: "The current content stays as it is. If you need the losing content, download it first.",
};
const DISMISS_LOSSLESS = { ...DISMISS, text: "The current content stays as it is. This conflict lost no content, and keeps no version." };
const APPLY = {
  label: "Apply",
  operation: "apply_conflict",
  subject: "the changes under",
  text: "They are committed over the current files, also over newer ones. This can corrupt a database that has run since.",
};

function button({ label, operation, subject, text }, index, path) {
  const title = `${label} ${subject} ${toText(path)}`;
  async function onclick() {
    const action = () => writing((perform) => perform(operation, { index }));
    if ((await confirmAction({ title: `${title}?`, text, label, action })) && !byId("conflicts").hidden) area.reload();
  }
  return el("button", { type: "button", class: "quiet", "data-id": `${operation}-${index}`, "aria-label": title, onclick }, label);
}

function row(conflict) {
  const { index, reason, losing_version: version, size, set_aside: isSetAside } = conflict;
  const path = fromField(conflict, "path");
  const dismiss = version > 0 ? DISMISS : DISMISS_LOSSLESS;
  return [
    [placeLink({ tab: "files", path, version: null }, {}, toText(path)), el("div", { class: "muted" }, reason)],
    // Version 0 means that no content was lost, so no version is kept.
    version > 0 ? placeLink({ tab: "files", path, version }, {}, `View in v${version}`) : "None",
    formatBytes(version > 0 && !isSetAside ? size : null),
    known.mayWrite && (isSetAside ? [APPLY, dismiss] : [dismiss]).map((choice) => button(choice, index, path)),
  ];
}

async function load(signal, draw) {
  const { conflicts } = await reading(signal, (perform) => perform("conflicts", { limit: FETCHED_MAX }));
  conflicts.sort((a, b) => Boolean(b.set_aside) - Boolean(a.set_aside));
  if (conflicts.length === 0) {
    const text = "Conflicts between commits are listed here, with any content that lost, until you dismiss them.";
    return draw(emptyState("check", "No conflicts", text));
  }
  draw(
    table("Conflicts", COLUMNS, conflicts.slice(0, CONFLICTS_MAX).map(row)),
    conflicts.length > CONFLICTS_MAX && footnote(`These are the first ${formatCount(CONFLICTS_MAX)} conflicts.`),
  );
}

export const conflictsPanel = {
  show: () => area.show({ failure: "Cannot list the conflicts", everyMs: POLL_MS, load }),
  stop: () => area.stop(),
};
