// The dialogs that create a folder and delete an entry. On a volume, each change is one commit.
import { api } from "./api.js";
import { byId } from "./dom.js";
import { confirmAction, toast } from "./feedback.js";
import { fileRoute, isVolume, WRITE_TIMEOUT_MS, writing } from "./fs-client.js";
import { baseName, fromText, resolve, toText } from "./fs-paths.js";

/** A message has at most 4,096 bytes, and a path can be longer than that. */
export const commitMessage = (verb, path) => `${verb} ${[...toText(path)].slice(0, 500).join("")}`;

/** Resolves to whether the entry was deleted. */
export function confirmDelete(path, type) {
  const name = toText(baseName(path));
  const what = { dir: "the folder and everything in it", link: "the symbolic link, not its target" }[type] ?? "the file";
  const recovery = isVolume() ? "Earlier versions of the volume are not changed." : "It can be recovered only from an earlier snapshot.";
  const query = { recursive: type === "dir", message: commitMessage("Delete", path) };
  return confirmAction({
    title: `Delete ${name}?`,
    text: `This deletes ${what}. ${recovery}`,
    label: "Delete",
    async action() {
      await api("DELETE", fileRoute(path), { query, timeoutMs: WRITE_TIMEOUT_MS });
      toast(`Deleted ${name}.`);
    },
  });
}

async function createFolder(directory, name) {
  if (name.includes("/") || name === "." || name === "..") throw new Error("A name cannot contain a slash, or be “.” or “..”.");
  const path = resolve(directory, fromText(name));
  await writing(async (perform) => {
    await perform("make_directory", { path_b64: btoa(path), permissions: 0o755 });
    if (isVolume()) await perform("commit", { message: commitMessage("Create", path), if_unchanged: true });
  });
}

export function askForFolder(directory, onCreated) {
  const [dialog, form, failure, submit] = ["dialog", "form", "error", "create"].map((part) => byId(`folder-${part}`));
  form.reset();
  failure.hidden = true;
  byId("folder-cancel").onclick = () => dialog.close();
  form.onsubmit = async (event) => {
    event.preventDefault();
    const name = byId("folder-name").value;
    submit.disabled = true;
    try {
      await createFolder(directory, name);
      dialog.close();
      toast(`Created ${name}.`);
      onCreated();
    } catch (error) {
      failure.textContent = error.code === "already_exists" ? `${name} already exists. Choose another name.` : error.message;
      failure.hidden = false;
      if (!dialog.open) toast(failure.textContent, "bad");
    }
    submit.disabled = false;
  };
  dialog.showModal();
}
