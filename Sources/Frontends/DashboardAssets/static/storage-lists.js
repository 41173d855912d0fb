// Live lists of the catalog's contents, for the storage and apps pages.
import { byId, update } from "./dom.js";
import { errorNotice } from "./feedback.js";
import { onCluster } from "./live.js";

/** Wraps `task` so that runs never overlap: calls during a run cause one more. So an old response cannot overwrite a newer one. */
export function serialized(task) {
  let isRunning, isWanted;
  return async () => {
    isWanted = true;
    if (isRunning) return;
    isRunning = true;
    try {
      while (isWanted) {
        isWanted = false;
        await task();
      }
    } finally {
      isRunning = false;
    }
  };
}

/**
 * Runs `load` now and after each change of the catalog. Returns a function that runs it again.
 * A failure is shown in #failure, above the last good content or in place of `card` if there is none.
 */
export function watchCatalog(what, card, load) {
  let index, hasFailed, hasLoaded;
  const refresh = serialized(async () => {
    try {
      await load();
      hasFailed = false;
      hasLoaded = true;
    } catch (error) {
      hasFailed = true;
      update(byId("failure"), errorNotice(`Cannot list ${what}`, error, refresh));
    }
    byId("failure").hidden = !hasFailed;
    card.hidden = !hasLoaded;
  });
  // The first event counts as a change: the catalog may have changed since the first load.
  onCluster((cluster) => {
    if (hasFailed || index !== cluster.catalog_index) refresh();
    index = cluster.catalog_index;
  });
  refresh();
  return refresh;
}

/** As `update`, but matches rows by `data-id`, so that a row keeps the focus when another appears above it. */
export function updateRows(body, rows) {
  const ids = new Set(rows.map((row) => row.dataset.id));
  [...body.rows].filter((row) => !ids.has(row.dataset.id)).forEach((row) => row.remove());
  rows.forEach((row, index) => {
    const old = body.rows[index];
    if (old?.dataset.id === row.dataset.id) update(old, ...row.childNodes);
    else body.insertBefore(row, old ?? null);
  });
  [...body.rows].slice(rows.length).forEach((row) => row.remove());
}
