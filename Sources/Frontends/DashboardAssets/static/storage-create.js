// The dialog that creates a file system.
import { api } from "./api.js";
import { byId, el, update } from "./dom.js";
import { toast } from "./feedback.js";
import { pageOf } from "./filesystems.js";
import { onCluster } from "./live.js";
import { RegionPicker } from "./region-picker.js";

const dialog = byId("create-dialog");
const form = byId("create-form");
const fields = form.elements;
const submit = byId("create-submit");
const picker = new RegionPicker(byId("create-picker"), fields.region);
/** Repeating an unchanged request after a timeout finds the file system that it created, instead of "already exists". */
let idempotencyKey;
let hasMajority = true;
let regionNames = [];

function showError(message) {
  update(byId("create-error"), message);
  byId("create-error").hidden = !message;
}

/** Not `disabled`, which would drop the focus. */
function setBusy(isBusy) {
  submit.ariaDisabled = isBusy;
  update(submit, isBusy ? "Creating…" : "Create");
}

function edited() {
  idempotencyKey = crypto.getRandomValues(new Uint32Array(4)).join("-");
  update(byId("region-label"), fields.kind.value === "nfs" ? "Primary region" : "Home region");
  picker.isEnabled = fields.kind.value === "volume";
  picker.refresh();
  byId("create-regions").hidden = !picker.isEnabled;
  update(byId("create-regions-summary"), picker.summary);
  showError();
}

/** Offers `environments`, and starts from the `environment` and `kind` that the list shows. */
export function openCreateDialog(environments, { environment, kind }) {
  update(fields.environment, environments.map((name) => el("option", { value: name }, name)));
  form.reset();
  picker.show(regionNames);
  fields.environment.value = [environment, "main", environments[0]].find((name) => environments.includes(name));
  fields.kind.value = kind || "volume";
  edited();
  dialog.showModal();
}

onCluster(({ regions, catalog }) => {
  hasMajority = catalog.health !== "unavailable";
  const names = regions.map(({ name }) => name);
  if (String(names) === String(regionNames)) return;
  // Keep the choices in an open dialog.
  if (regionNames.length === 0) picker.show(names);
  regionNames = names;
  update(fields.region, regions.map(({ name, title }) => el("option", { value: name }, title ? `${name} (${title})` : name)));
  picker.refresh();
});

form.addEventListener("input", edited);
byId("create-cancel").addEventListener("click", () => dialog.close());

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  if (submit.ariaDisabled === "true") return;
  if (picker.problem) return showError(picker.problem);
  const regions = picker.isDefault ? null : picker.value;
  const json = { ...Object.fromEntries(new FormData(form)), ...regions, name: fields.name.value.trim() };
  // Without a majority the request can only time out, so get the node's explanation sooner.
  const timeoutMs = hasMajority ? 30000 : 3000;
  showError();
  setBusy(true);
  try {
    const created = await api("POST", "/filesystems", { json, headers: { "idempotency-key": idempotencyKey }, timeoutMs });
    // Closing the dialog does not cancel a request that is in flight.
    if (dialog.open) location.assign(pageOf(created));
    else toast(`Created ${created.name}`);
    dialog.close();
  } catch (error) {
    // The node's hint for these is a terminal command.
    const isTaken = ["already_exists", "wrong_kind"].includes(error.code);
    const message = isTaken ? `A file system named ${json.name} exists in ${json.environment}; choose another name.` : error.message;
    if (dialog.open) showError(message);
    else toast(`Cannot create ${json.name}. ${message}`, "bad");
  }
  setBusy(false);
});
