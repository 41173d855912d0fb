// The History tab of a volume: its versions and tags, the diff between two versions, and rollback.
import { badge, byId, el, update } from "./dom.js";
import { confirmAction, emptyState, toast } from "./feedback.js";
import { formatBytes, formatCount, formatTime } from "./format.js";
import { Area, footnote, table } from "./fs-area.js";
import { known, reading, writing } from "./fs-client.js";
import { fromField, toText } from "./fs-paths.js";
import { goTo, placeLink } from "./fs-place.js";
import { moveTag, readTags, tagTables } from "./fs-tags.js";

const POLL_MS = 4000;
const VERSIONS_MAX = 10_000;
const CHANGES_MAX = 1000;
const CHANGES = { added: ["Added", "good"], removed: ["Removed", "bad"], modified: ["Modified", "warn"], renamed: ["Renamed"] };
const COLUMNS = {
  Version: "nowrap",
  Message: "fill name",
  Time: "nowrap muted wide-only",
  Region: "nowrap muted wide-only",
  Changes: "number wide-only",
  Actions: "actions",
};
const TAGGED_COLUMNS = { Version: "nowrap", "Older tags": "fill name", Actions: "actions" };

const area = new Area(byId("versions"));
let limit = 50;
/** The volume's tags, as they were last read. */
let shownTags = [];

function refresh() {
  if (!byId("history").hidden) area.reload();
}

async function rollBack(version) {
  const isDone = await confirmAction({
    title: `Roll back to version ${version}?`,
    text: `This commits a new version with the content of version ${version}. The versions in between stay in the history.`,
    label: "Roll back",
    async action() {
      const receipt = await writing((perform) => perform("rollback", { to: version }));
      toast(`Version ${receipt.version} has the content of version ${version}.`);
    },
  });
  if (isDone) refresh();
}

const tagBadges = (names) => names.map((name) => el("span", { class: "badge volume tag", title: "Tag" }, name));

function actions(version, isNewest) {
  const action = (text) => ({ class: "button quiet", "aria-label": `${text} v${version}` });
  const rollback = el("button", { ...action("Roll back to"), type: "button", onclick: () => rollBack(version) }, "Roll back");
  const tag = el("button", { ...action("Tag"), type: "button", onclick: async () => (await moveTag(version, shownTags)) && refresh() }, "Tag");
  const browse = placeLink({ tab: "files", path: "/", version }, action("Browse"), "Browse");
  return [known.mayWrite && !isNewest && rollback, known.mayWrite && tag, browse];
}

function versionRow({ version, message, time, region, changes, tags = [] }, index, versions) {
  const previous = versions[index + 1];
  const name = `v${version}`;
  return [
    previous ? placeLink({ from: previous.version, to: version }, { title: "Show the changes" }, name) : name,
    [
      ...tagBadges(tags),
      message || el("span", { class: "muted" }, version === 0 ? "Volume created" : "No message"),
      el("small", { class: "muted narrow-only" }, `${formatTime(time)} · ${formatCount(changes, "change")}`),
    ],
    formatTime(time),
    region,
    formatCount(changes),
    actions(version, index === 0),
  ];
}

/** A row for each tagged version below `oldestListed`, newest first. */
function olderTaggedRows(oldestListed, tags) {
  const names = new Map();
  for (const { name, version } of tags) {
    if (version < oldestListed) names.set(version, [...(names.get(version) ?? []), name]);
  }
  return [...names].sort(([a], [b]) => b - a).map(([version, each]) => [`v${version}`, tagBadges(each), actions(version, false)]);
}

function showMore() {
  limit = Math.min(limit * 4, VERSIONS_MAX - 1);
  area.reload();
}

async function loadVersions(signal, draw) {
  // One more shows whether there are older versions, and is the predecessor of the last row.
  const { versions } = await reading(signal, (perform) => perform("history", { limit: limit + 1 }));
  if (versions[0].version === 0 && versions[0].tags.length === 0) {
    return draw(emptyState("history", "No commits yet", "Each commit creates a version that you can browse, compare and roll back to."));
  }
  const release = await readTags(signal);
  shownTags = release.tags;
  const tagged = versions.length > limit ? olderTaggedRows(versions[limit - 1].version, shownTags) : [];
  const hasMore = versions.length > limit && limit < VERSIONS_MAX - 1;
  const more = hasMore && el("button", { type: "button", onclick: showMore }, "Show older versions");
  draw(
    ...tagTables(release, refresh),
    table("Versions", COLUMNS, versions.map(versionRow).slice(0, limit)),
    el("div", { class: "card-foot" }, el("span", { class: "muted" }, "Select a version to see its changes."), more),
    tagged.length > 0 && table("Older tagged versions", TAGGED_COLUMNS, tagged),
  );
}

async function loadDiff(from, to, signal, draw) {
  const { changes, truncated } = await reading(signal, (perform) => perform("diff", { from, to, limit: CHANGES_MAX }));
  if (changes.length === 0) return draw(emptyState("check", "No differences", `Versions ${from} and ${to} have the same content.`));
  const rows = changes.map((change) => {
    const [path, oldPath] = [fromField(change, "path"), fromField(change, "from")];
    const link = placeLink({ tab: "files", path, version: change.kind === "removed" ? from : to }, {}, toText(path));
    const origin = oldPath && el("span", { class: "muted" }, ` from ${toText(oldPath)}`);
    return [badge(...(CHANGES[change.kind] ?? [change.kind])), [link, origin], formatBytes(change.size)];
  });
  draw(
    table("Changes", { Change: "", Path: "fill name", Size: "number muted" }, rows),
    truncated && footnote(`These are the first ${formatCount(CHANGES_MAX)} changes. “atoll volume diff” lists more.`),
  );
}

export const historyPanel = {
  show({ from, to }) {
    const isDiff = from != null && to != null;
    const key = `${from} ${to}`;
    byId("diff-head").hidden = !isDiff;
    if (!isDiff) return area.show({ key, failure: "Cannot read the history", everyMs: POLL_MS, load: loadVersions });
    update(byId("diff-crumbs"), placeLink({}, {}, "All versions"), el("span", {}, `Changes from v${from} to v${to}`));
    if (byId("compare").dataset.key !== key) [byId("compare-from").value, byId("compare-to").value] = [from, to];
    byId("compare").dataset.key = key;
    area.show({ key, failure: "Cannot compare the versions", load: (signal, draw) => loadDiff(from, to, signal, draw) });
  },
  stop: () => area.stop(),
};

byId("compare").addEventListener("submit", (event) => {
  event.preventDefault();
  goTo({ from: byId("compare-from").valueAsNumber, to: byId("compare-to").valueAsNumber });
});
