// Parts of the page that load their content, and the tables in them.
import { ApiError } from "./api.js";
import { el, update } from "./dom.js";
import { errorNotice } from "./feedback.js";

const RETRY_MS = 3000;

export const isTransient = (error) => ["unreachable", "timed_out", "unavailable", "overloaded", "busy"].includes(error.code);

/** Shows "Loading…", then content or an error. It has one load in flight, and repeats a load that failed for a transient cause. */
export class Area {
  #node;
  #controller;
  #timer;
  #view;

  constructor(node) {
    this.#node = node;
  }

  /**
   * @param {{key?: string, failure: string, everyMs?: number, load: (signal: AbortSignal, draw: Function) => Promise}} view
   *     `load` calls `draw` with the content; `draw` throws once the load is stale. Content stays while the same `key` reloads.
   */
  show(view) {
    if (!this.#view || this.#view.key !== view.key) this.#showLoading();
    this.#view = view;
    this.reload();
  }

  async reload() {
    this.stop();
    const { signal } = (this.#controller = new AbortController());
    let { load, failure, everyMs } = this.#view;
    const draw = (...children) => {
      signal.throwIfAborted();
      update(this.#node, ...children);
    };
    try {
      await load(signal, draw);
    } catch (error) {
      if (signal.aborted) return;
      draw(errorNotice(failure, error, () => (this.#showLoading(), this.reload())));
      if (!(error instanceof ApiError)) throw error;
      if (isTransient(error)) everyMs ??= RETRY_MS;
    }
    if (everyMs && !signal.aborted) this.#schedule(everyMs);
  }

  stop() {
    this.#controller?.abort();
    clearTimeout(this.#timer);
  }

  #schedule(ms) {
    this.#timer = setTimeout(() => (document.hidden ? this.#schedule(ms) : this.reload()), ms);
  }

  #showLoading() {
    this.#node.replaceChildren(el("p", { class: "loading" }, "Loading…"));
  }
}

/**
 * @param {Object<string, string>} columns The class of each column by its heading. The heading of the class "actions" is not visible.
 * @param {Array[]} rows The content of each cell. The first cell is the row's heading.
 */
export function table(label, columns, rows) {
  const classes = Object.values(columns);
  const heading = ([text, style]) =>
    el("th", { scope: "col", class: style }, style === "actions" ? el("span", { class: "visually-hidden" }, text) : text);
  const cell = (content, index) => el(index ? "td" : "th", { scope: !index && "row", class: classes[index] }, content);
  const head = el("thead", {}, el("tr", {}, Object.entries(columns).map(heading)));
  const body = el("tbody", {}, rows.map((cells) => el("tr", {}, cells.map(cell))));
  return el("div", { class: "scroll" }, el("table", { "aria-label": label }, head, body));
}

/** A table in a card with a title, and a `note` below it. */
export function tableCard(title, columns, rows, note) {
  const head = el("div", { class: "card-head" }, el("h2", {}, title));
  return el("div", { class: "card" }, head, table(title, columns, rows), note && footnote(note));
}

export const footnote = (text) => el("p", { class: "card-foot muted" }, text);
