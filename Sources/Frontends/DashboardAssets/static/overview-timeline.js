// The cluster's recent faults, recoveries, elections and moves, newest first.
import { badge, byId, el, update } from "./dom.js";
import { formatRecentTime } from "./format.js";

const KINDS = { fault: ["Fault", "bad"], recovery: ["Recovery", "good"], election: ["Election", "volume"], move: ["Move", ""] };

/** The list items on the page, by the content of their entry. */
let shown = new Map();

function entryParts({ time, kind, message }) {
  return [
    el("time", { class: "muted", datetime: time }, formatRecentTime(time)),
    badge(...(KINDS[kind] ?? [kind])),
    el("p", { class: "name" }, message),
  ];
}

/** An entry keeps its element when newer ones arrive, so the selection and the scroll position stay with it. */
export function showTimeline({ timeline = [] }) {
  const list = byId("timeline");
  // Not every browser anchors the scroll position. A list at its top stays there, to show the new entries.
  const anchor = list.scrollTop > 0 ? list.firstElementChild : null;
  const [anchorTop, scrollTop] = [anchor?.offsetTop, list.scrollTop];
  const items = new Map();
  for (const entry of timeline) {
    let key = JSON.stringify([entry.time, entry.kind, entry.message]);
    while (items.has(key)) key += "+";
    items.set(key, shown.get(key) ?? el("li"));
    update(items.get(key), ...entryParts(entry));
  }
  for (const [key, item] of shown) if (!items.has(key)) item.remove();
  [...items.values()].forEach((item, index) => {
    if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
  });
  if (anchor?.isConnected && anchor.offsetTop !== anchorTop) list.scrollTop = scrollTop + anchor.offsetTop - anchorTop;
  shown = items;
  list.hidden = items.size === 0;
  update(byId("timeline-state"), list.hidden && el("p", { class: "summary-line muted" }, "No recent faults, elections or moves."));
}
