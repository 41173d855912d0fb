// The Conflicts tab of a volume: changes that lost to a later commit.
import { byId, el } from "./dom.js";
import { confirmAction, emptyState } from "./feedback.js";
import { formatBytes, formatCount } from "./format.js";
import { Area, footnote, table } from "./fs-area.js";
import { known, reading, writing } from "./fs-client.js";
import { fromField, toText } from "./fs-paths.js";
import { placeLink } from "./fs-place.js";

const POLL_MS = 4000;
const CONFLICTS_MAX = 500;
const COLUMNS = { Path: "fill name", "Losing content": "nowrap", Size: "number muted wide-only", Actions: "actions" };

const area = new Area(byId("conflicts"));

async function dismiss(index, path) {
  const isDone = await confirmAction({
    title: `Dismiss the conflict on ${toText(path)}?`,
    text: "The current content stays as it is. If you need the losing content, download it first.",
    label: "Dismiss",
    action: () => writing((perform) => perform("resolve_conflict", { index })),
  });
  if (isDone && !byId("conflicts").hidden) area.reload();
}

function row(conflict) {
  const { index, reason, losing_version: version, size } = conflict;
  const path = fromField(conflict, "path");
  const attributes = { type: "button", class: "quiet", "data-id": index, "aria-label": `Dismiss the conflict on ${toText(path)}` };
  return [
    [placeLink({ tab: "files", path, version: null }, {}, toText(path)), el("div", { class: "muted" }, reason)],
    // Version 0 means that the losing side has no content, as with a removal.
    version > 0 ? placeLink({ tab: "files", path, version }, {}, `View in v${version}`) : "None",
    formatBytes(version > 0 ? size : null),
    known.mayWrite && el("button", { ...attributes, onclick: () => dismiss(index, path) }, "Dismiss"),
  ];
}

async function load(signal, draw) {
  const { conflicts } = await reading(signal, (perform) => perform("conflicts", { limit: CONFLICTS_MAX + 1 }));
  if (conflicts.length === 0) {
    const text = "When two commits change the same file, the later one wins. The losing content is listed here until you dismiss it.";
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
