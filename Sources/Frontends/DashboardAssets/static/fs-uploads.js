// Uploads by button and by drag and drop. They run one at a time, so the page keeps connections for its other requests.
import { ApiError, apiUrl, CSRF_HEADERS } from "./api.js";
import { badge, byId, el, update } from "./dom.js";
import { toast } from "./feedback.js";
import { formatBytes } from "./format.js";
import { fileRoute, known, stat, WRITE_TIMEOUT_MS } from "./fs-client.js";
import { commitMessage } from "./fs-edits.js";
import { fromText, resolve, toText } from "./fs-paths.js";

/** Longer than the node's timeout, whose error names the cause. */
const STALL_MS = WRITE_TIMEOUT_MS + 15_000;
const PENDING = ["waiting", "sending", "saving"];

/** The `state` of each is one of PENDING, "exists", "done", "skipped", "cancelled" or "failed". */
let uploads = [];
let lastId = 0;
let isRunning = false;
let onStored;

const inState = (...states) => uploads.filter((upload) => states.includes(upload.state));

function change(upload, fields) {
  Object.assign(upload, fields);
  draw();
}

function enqueue(list, fields) {
  list.forEach((upload) => Object.assign(upload, { state: "waiting", sent: 0, controller: new AbortController(), ...fields }));
  draw();
  run();
}

function cancel(upload) {
  upload.controller.abort();
  change(upload, { state: "cancelled" });
}

function status(upload) {
  const button = (text, onclick) => el("button", { type: "button", "aria-label": `${text} ${upload.file.name}`, onclick }, text);
  const note = (text) => el("span", { class: "muted" }, text);
  const cancelButton = button("Cancel", () => cancel(upload));
  switch (upload.state) {
    case "waiting":
      return [note("Waiting"), cancelButton];
    case "sending": {
      const bar = el("progress", { max: upload.file.size || 1, value: upload.sent, "aria-label": "Progress" });
      return [note(`${formatBytes(upload.sent)} of ${formatBytes(upload.file.size)}`), bar, cancelButton];
    }
    case "saving":
      return note("Saving…");
    case "exists":
      return [
        el("span", { class: "badge warn", role: "alert" }, "Already exists"),
        button("Replace", () => enqueue([upload], { force: true })),
        button("Skip", () => change(upload, { state: "skipped" })),
      ];
    case "failed":
      return [el("span", { class: "failed", role: "alert" }, upload.error), button("Retry", () => enqueue([upload]))];
    case "done":
      return badge("Uploaded", "good");
    default:
      return badge(upload.state === "skipped" ? "Skipped" : "Cancelled");
  }
}

function draw() {
  const item = (upload) => el("li", { "data-id": upload.id }, el("span", { class: "name" }, toText(upload.path)), status(upload));
  update(byId("upload-list"), uploads.map(item));
  byId("uploads").hidden = uploads.length === 0;
  byId("replace-all").hidden = inState("exists").length < 2;
}

/** Uses XMLHttpRequest because `fetch` does not report the progress of an upload. */
function send(upload, signal) {
  const request = new XMLHttpRequest();
  let timer;
  return new Promise((done, fail) => {
    function lose(code, cause) {
      fail(new ApiError(code, cause, upload.state === "saving" ? "the outcome is unknown, so check before you retry" : ""));
      request.abort();
    }
    function onProgress(fields) {
      clearTimeout(timer);
      timer = setTimeout(() => lose("timed_out", `the upload made no progress for ${STALL_MS / 1000} s`), STALL_MS);
      change(upload, fields);
    }
    request.upload.onprogress = (event) => event.loaded > 0 && onProgress({ sent: event.loaded });
    // The node has the whole file, so it is too late to cancel.
    request.upload.onload = () => onProgress({ state: "saving" });
    request.onload = () => (request.status < 300 ? done() : fail(ApiError.parse(request.status, request.responseText)));
    request.onerror = () => lose("unreachable", "the connection broke, or the file cannot be read");
    signal.onabort = () => lose("cancelled", "cancelled");
    request.open("PUT", apiUrl(fileRoute(upload.path), { force: upload.force, message: commitMessage("Upload", upload.path) }));
    const headers = { ...CSRF_HEADERS, "atoll-timeout-ms": WRITE_TIMEOUT_MS, "content-type": "application/octet-stream" };
    Object.entries(headers).forEach(([name, value]) => request.setRequestHeader(name, value));
    request.send(upload.file);
    onProgress({ state: "sending" });
  }).finally(() => clearTimeout(timer));
}

async function store(upload) {
  const { signal } = upload.controller;
  try {
    // The node refuses an existing file too, but a browser may send the whole body before it reads the refusal.
    const existing = !upload.force && (await stat(upload.path, { signal }));
    signal.throwIfAborted();
    if (existing?.type === "dir") throw new Error("A folder has this name.");
    if (existing) return change(upload, { state: "exists" });
    await send(upload, signal);
    change(upload, { state: "done" });
    onStored(upload.directory);
  } catch (error) {
    if (!signal.aborted) change(upload, { state: error.code === "already_exists" ? "exists" : "failed", error: error.message });
  }
}

async function run() {
  if (isRunning) return;
  isRunning = true;
  while (inState("waiting").length > 0) await store(inState("waiting")[0]);
  isRunning = false;
}

function add(files, directory) {
  const added = files.map((file) => ({ id: ++lastId, file, directory, path: resolve(directory, fromText(file.name)), force: false }));
  uploads = [...added, ...uploads];
  enqueue(added);
}

/** @param {{destination: () => ?string, onStored: (directory: string) => void}} options `destination` is null where uploads are off. */
export function acceptUploads({ destination, ...options }) {
  onStored = options.onStored;
  const input = byId("upload-input");
  byId("upload").addEventListener("click", () => input.click());
  input.addEventListener("change", () => {
    if (destination()) add([...input.files], destination());
    input.value = "";
  });
  byId("replace-all").addEventListener("click", () => enqueue(inState("exists"), { force: true }));
  byId("clear-uploads").addEventListener("click", () => {
    uploads = inState(...PENDING, "exists");
    draw();
  });

  // The whole window takes the drop. Otherwise the browser would open a file that misses the list.
  const highlight = (isOn) => byId("browser").classList.toggle("dropping", isOn);
  addEventListener("dragover", (event) => {
    if (!event.dataTransfer.types.includes("Files")) return;
    event.preventDefault();
    event.dataTransfer.dropEffect = destination() ? "copy" : "none";
    highlight(Boolean(destination()));
  });
  addEventListener("dragleave", () => highlight(false));
  addEventListener("drop", (event) => {
    const items = [...event.dataTransfer.items].filter((item) => item.kind === "file");
    highlight(false);
    if (items.length === 0) return;
    event.preventDefault();
    if (!destination()) return;
    const files = items.filter((item) => !item.webkitGetAsEntry()?.isDirectory).map((item) => item.getAsFile());
    if (files.length < items.length) toast(`Cannot upload a folder here. Use “atoll ${known.filesystem.kind} put”.`, "bad");
    add(files, destination());
  });
  addEventListener("beforeunload", (event) => inState(...PENDING).length > 0 && event.preventDefault());
}
