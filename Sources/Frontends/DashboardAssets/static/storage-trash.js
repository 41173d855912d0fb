// The "Recently deleted" card of the storage page: the file systems in the trash.
import { api } from "./api.js";
import { byId, el, update } from "./dom.js";
import { confirmAction, errorNotice, toast } from "./feedback.js";
import { kindBadge } from "./filesystems.js";
import { formatCount, formatTime } from "./format.js";
import { tableCard } from "./fs-area.js";

const ROWS_MAX = 50;
const UNDELETE_TIMEOUT_MS = 30_000;
const COLUMNS = {
  Name: "name",
  Kind: "wide-only",
  Environment: "name wide-only",
  Deleted: "muted",
  By: "name muted wide-only",
  "Kept until": "muted",
  Actions: "actions",
};

/** The ids of the file systems whose undelete is in flight. */
const pending = new Set();

/** Resolves to `{filesystems}`, and never rejects: a failure is in `error`. */
export const readTrash = () => api("GET", "/trash").catch((error) => ({ filesystems: [], error }));

async function undeleteAs({ id }, name) {
  const restored = await api("POST", `/trash/${id}/undelete`, { json: { name }, timeoutMs: UNDELETE_TIMEOUT_MS });
  toast(`Undeleted ${restored.name}`);
}

function askForName(filesystem) {
  const input = el("input", { required: true, maxlength: 64, autocomplete: "off", spellcheck: "false", autocapitalize: "off" });
  const taken = (name) => `A file system named ${name} exists in ${filesystem.environment}; choose another name.`;
  return confirmAction({
    title: `Undelete ${filesystem.name}`,
    text: taken(filesystem.name),
    label: "Undelete",
    fields: [el("label", { class: "field" }, el("span", {}, "New name"), input)],
    async action() {
      const name = input.value.trim();
      await undeleteAs(filesystem, name).catch((error) => {
        throw error.code === "already_exists" ? new Error(taken(name)) : error;
      });
    },
  });
}

async function undelete(filesystem, refresh) {
  if (pending.has(filesystem.id)) return;
  pending.add(filesystem.id);
  try {
    await undeleteAs(filesystem);
  } catch (error) {
    if (error.code === "already_exists") await askForName(filesystem);
    else toast(`Cannot undelete ${filesystem.name}. ${error.message}`, "bad");
  }
  await refresh();
  pending.delete(filesystem.id);
}

function row(filesystem, mayManage, refresh) {
  const { id, name, kind, environment } = filesystem;
  const options = { type: "button", "data-id": id, "aria-label": `Undelete ${name}`, onclick: () => undelete(filesystem, refresh) };
  return [
    el("span", { title: id }, name),
    kindBadge(kind),
    environment,
    formatTime(filesystem.deleted_at),
    filesystem.deleted_by,
    formatTime(filesystem.expires_at),
    mayManage(environment) && el("button", options, "Undelete"),
  ];
}

/** Shows those of the `trash` that `isMatch` selects. `refresh` reloads the page's lists. */
export function showTrash(trash, isMatch, mayManage, refresh) {
  const matches = trash.filesystems.filter(isMatch);
  const rows = matches.slice(0, ROWS_MAX).map((filesystem) => row(filesystem, mayManage, refresh));
  const note = matches.length > ROWS_MAX && `These are the latest ${ROWS_MAX} of ${formatCount(matches.length)}. Search for the others.`;
  update(
    byId("trash"),
    trash.error && errorNotice("Cannot list deleted file systems", trash.error, refresh),
    rows.length > 0 && tableCard("Recently deleted", COLUMNS, rows, note),
  );
}
