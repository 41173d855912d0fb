// Controls that choose a volume's role in each region.
import { el } from "./dom.js";

const ROLES = { replicated: "Replicated", on_demand: "On demand", excluded: "Excluded" };
const NOTE = "An on-demand region has the metadata, and caches the content that it reads. An excluded region has neither, and cannot use the volume.";

export class RegionPicker {
  /** False for a network file system, which ignores the roles. */
  isEnabled = true;
  #node;
  #home;
  #menus = new Map();
  #future = el("input", { type: "checkbox", checked: true });

  /** `home` is the menu of the home region, which must store the volume. */
  constructor(node, home) {
    this.#node = node;
    this.#home = home;
    node.classList.add("region-picker");
    node.addEventListener("input", () => this.refresh());
  }

  /** Offers the regions `names`, starting from the API's fields. */
  show(names, { replicate_to = [], on_demand = [] } = {}) {
    this.#future.checked = replicate_to.length === 0;
    this.#menus.clear();
    for (const name of new Set([...names, ...replicate_to, ...on_demand])) {
      const options = Object.entries(ROLES).map(([value, text]) => el("option", { value }, text));
      const menu = el("select", { "aria-label": `Role of ${name}` }, options);
      if (on_demand.includes(name)) menu.value = "on_demand";
      else if (!this.#future.checked && !replicate_to.includes(name)) menu.value = "excluded";
      this.#menus.set(name, menu);
    }
    this.#node.replaceChildren(
      ...[...this.#menus].map(([name, menu]) => el("label", {}, name, menu)),
      el("label", {}, this.#future, "Also replicate to regions that join later"),
      el("small", { class: "muted" }, NOTE),
    );
    this.refresh();
  }

  /** Disables the choices that contradict the roles. */
  refresh() {
    this.#future.disabled = this.#having("excluded").length > 0;
    if (this.#future.disabled) this.#future.checked = false;
    const stored = this.#having("replicated");
    for (const option of this.#home.options) option.disabled = !this.isDefault && !stored.includes(option.value);
    if (this.#home.selectedOptions[0]?.disabled && stored.length > 0) this.#home.value = stored[0];
  }

  get isDefault() {
    return !this.isEnabled || (this.#future.checked && this.#having("on_demand").length === 0);
  }

  /** Check this before sending `value`: the API reads an empty `replicate_to` as all regions. */
  get problem() {
    return !this.isDefault && this.#having("replicated").length === 0 ? "At least one region must be replicated." : null;
  }

  get value() {
    return { replicate_to: this.#future.checked ? [] : this.#having("replicated"), on_demand: this.#having("on_demand") };
  }

  get summary() {
    if (this.isDefault) return "all";
    return [...this.#having("replicated"), ...this.#having("on_demand").map((name) => `${name} (on demand)`)].join(", ") || "none";
  }

  #having(role) {
    return [...this.#menus].filter(([, menu]) => menu.value === role).map(([name]) => name);
  }
}
