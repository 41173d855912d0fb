// The dialog that changes the round-trip times of a local cluster.
import { api } from "./api.js";
import { byId, el } from "./dom.js";
import { toast } from "./feedback.js";

const CHANGES_SHOWN = 3;

/** The map's links as {regions, rtt_ms, input}. */
let links = [];

const label = (link) => link.regions.join(" ↔ ");

function showError(text) {
  Object.assign(byId("map-error"), { textContent: text, hidden: !text });
}

async function open() {
  let map;
  try {
    map = await api("GET", "/map");
  } catch (error) {
    return toast(`Cannot load the map. ${error.message}`, "bad");
  }
  const attributes = { type: "number", class: "number", min: 0.001, max: 10000, step: "any", required: true };
  links = map.links.map((link) => ({ ...link, input: el("input", { ...attributes, value: link.rtt_ms || null }) }));
  byId("map-links").replaceChildren(...links.map((link) => el("label", {}, el("span", { class: "name" }, label(link)), link.input, "ms")));
  byId("map-name").textContent = map.name;
  byId("map-table").value = "";
  byId("map-table").placeholder = map.links.slice(0, 3).map((link) => `${link.regions.join(",")},${link.rtt_ms || 50}`).join("\n");
  byId("map-links").disabled = false;
  showError("");
  byId("map-dialog").showModal();
}

async function apply(onChange) {
  const table = byId("map-table").value;
  const edited = links.filter((link) => link.input.valueAsNumber !== link.rtt_ms);
  const json = table.trim() ? { table } : { links: edited.map(({ regions, input }) => ({ regions, rtt_ms: input.valueAsNumber })) };
  byId("map-apply").disabled = true;
  try {
    const { changes } = json.links?.length === 0 ? { changes: [] } : await api("POST", "/map", { json, timeoutMs: 60000 });
    byId("map-dialog").close();
    if (changes.length > 0) onChange();
    if (changes.length === 0) toast("No link changed.", "");
    else if (changes.length > CHANGES_SHOWN) toast(`${changes.length} links changed.`);
    else changes.forEach((change) => toast(change));
  } catch (error) {
    if (byId("map-dialog").open) showError(error.message);
    else toast(`Cannot change the map. ${error.message}`, "bad");
  }
  byId("map-apply").disabled = false;
}

/** Calls `onChange` after a link has changed. */
export function enableMapDialog(onChange) {
  byId("edit-map").addEventListener("click", open);
  byId("map-cancel").addEventListener("click", () => byId("map-dialog").close());
  byId("map-table").addEventListener("input", (event) => (byId("map-links").disabled = event.target.value.trim() !== ""));
  byId("map-form").addEventListener("submit", (event) => {
    event.preventDefault();
    apply(onChange);
  });
}
