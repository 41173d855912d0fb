// The tags of a volume in its History tab: where they are, who moved them, and which mounts follow them.
import { api } from "./api.js";
import { badge, el } from "./dom.js";
import { confirmAction, toast } from "./feedback.js";
import { formatTime } from "./format.js";
import { footnote, table } from "./fs-area.js";
import { known, READ_TIMEOUT_MS } from "./fs-client.js";

const MOVES_SHOWN = 10;
const TAG_COLUMNS = { Tag: "nowrap", "On version": "nowrap", "Moved by": "fill name muted", Actions: "actions" };
const FOLLOWER_COLUMNS = { Follower: "fill name", Region: "nowrap muted", Follows: "nowrap", Shows: "nowrap" };
const MOVE_COLUMNS = { Moved: "nowrap", Move: "nowrap", By: "fill name muted", When: "nowrap muted wide-only" };

const route = (rest) => `/filesystems/${known.filesystem.id}/${rest}`;
const author = ({ token, client }) => [client, token].filter(Boolean).join(", ");
const change = (method, path, json) => api(method, route(path), { json, query: { client: "dashboard" }, timeoutMs: READ_TIMEOUT_MS });

export async function readTags(signal) {
  const read = (path) => api("GET", route(path), { query: { stale: true }, signal, timeoutMs: READ_TIMEOUT_MS });
  const [{ tags }, { moves }, followers] = await Promise.all([read("tags"), read("tag-history"), read("followers")]);
  return { tags, moves, ...followers };
}

/** Asks for a tag's name, and moves that tag to `version`. Resolves to whether it did. */
export function moveTag(version, tags) {
  const input = el("input", { required: true, maxlength: 64, autocomplete: "off", spellcheck: "false", list: "tag-names" });
  const names = el("datalist", { id: "tag-names" }, tags.map(({ name }) => el("option", { value: name })));
  return confirmAction({
    title: `Tag version ${version}`,
    text: "An existing tag moves here, and its followers then serve this version.",
    label: "Tag",
    fields: [el("label", { class: "field" }, el("span", {}, "Name"), input), names],
    async action() {
      const name = input.value.trim();
      // The move fails if the tag is no longer where this page shows it.
      await change("PUT", `tags/${encodeURIComponent(name)}`, { version, if_version: tags.find((tag) => tag.name === name)?.version });
      toast(`${name} is on version ${version}.`);
    },
  });
}

const rollBackTag = ({ name, from, to }) =>
  confirmAction({
    title: `Roll back ${name} to version ${from}?`,
    text: `Its followers leave version ${to}, and serve version ${from} again.`,
    label: "Roll back",
    async action() {
      const { version } = await change("POST", `tags/${name}/rollback`, { if_version: to });
      toast(`${name} is on version ${version}.`);
    },
  });

function tagRow({ name, version }, moves, onChange) {
  const last = moves.find((move) => move.name === name);
  const mayRollBack = known.mayWrite && last?.to === version && last.from != null;
  const onclick = async () => (await rollBackTag(last)) && onChange();
  const options = { class: "button quiet", type: "button", "aria-label": `Roll back ${name}`, onclick };
  return [name, `v${version}`, last ? author(last) : "", mayRollBack && el("button", options, `Back to v${last.from}`)];
}

function followerRow({ name, region, tag, version }, tags) {
  const isBehind = (tags.find((each) => each.name === tag)?.version ?? version) !== version;
  return [name, region, tag ?? "Every version", [`v${version} `, isBehind && badge("Has not moved", "warn")]];
}

function moveRow(move) {
  const text = move.to == null ? "Deleted" : move.from == null ? `Created on v${move.to}` : `v${move.from} to v${move.to}`;
  return [move.name, text, author(move), formatTime(move.time)];
}

/** The tables for what `readTags` returned. `onChange` is called after a rollback. */
export function tagTables({ tags, moves, followers, unknown_regions: unknown }, onChange) {
  return [
    tags.length > 0 && table("Tags", TAG_COLUMNS, tags.map((tag) => tagRow(tag, moves, onChange))),
    followers.length > 0 && table("Followers", FOLLOWER_COLUMNS, followers.map((follower) => followerRow(follower, tags))),
    tags.length > 0 && unknown.length > 0 && footnote(`The followers in ${unknown.join(", ")} are unknown.`),
    moves.length > 0 && table("Recent moves of tags", MOVE_COLUMNS, moves.slice(0, MOVES_SHOWN).map(moveRow)),
  ];
}
