// Previews of files. Content is only ever a text node or a raster image, so stored HTML and SVG cannot run.
import { api, apiUrl } from "./api.js";
import { el, icon } from "./dom.js";
import { emptyState } from "./feedback.js";
import { formatBytes, formatTime } from "./format.js";
import { fileRoute, READ_TIMEOUT_MS } from "./fs-client.js";
import { baseName, toText } from "./fs-paths.js";

const TEXT_BYTES_MAX = 64 * 1024;
const IMAGE_BYTES_MAX = 20 * 1024 * 1024;
/** The signatures of PNG, JPEG, GIF and WebP. */
const IMAGE = /^(\x89PNG\r\n|\xff\xd8\xff|GIF8[79]a|RIFF....WEBP)/s;

/** Types of entry that have no content. */
export const SPECIAL_TYPES = { fifo: "named pipe", socket: "socket", char: "character device", block: "block device" };

/** An icon, or with `text` a full button. */
export function downloadLink(path, version, text) {
  const name = toText(baseName(path));
  const look = text ? { class: "button" } : { class: "button icon quiet", title: "Download", "aria-label": `Download ${name}` };
  return el("a", { href: apiUrl(fileRoute(path), { version }), download: name, ...look }, icon("download"), text);
}

/** Null for binary data. A few invalid bytes are allowed, as in Latin-1 text. */
function decodeText(bytes, isTruncated) {
  // With `stream`, a character that the limit cuts in two is left out.
  const text = new TextDecoder().decode(bytes, { stream: isTruncated });
  const unreadable = text.match(/[\x01-\x08\x0e-\x1a\ufffd]/g)?.length ?? 0;
  return text.includes("\0") || unreadable > text.length / 10 ? null : text;
}

function image(path, version, file) {
  if (file.size > IMAGE_BYTES_MAX) {
    return emptyState("file", "Image too large to preview", `The limit is ${formatBytes(IMAGE_BYTES_MAX)}. Download it instead.`);
  }
  // The node ignores `change`. Without it, the browser would reuse the image of a file that has been replaced.
  const src = apiUrl(fileRoute(path), { version, change: `${file.inode}-${file.change_id}` });
  const onerror = ({ target }) => target.replaceWith(emptyState("alert", "Cannot show this image", "It is corrupt, or the read failed."));
  return el("img", { class: "preview-image", alt: `Preview of ${toText(baseName(path))}`, src, onerror });
}

async function content(path, version, file, signal) {
  if (file.size === 0) return emptyState("file", "This file is empty");
  const headers = { range: `bytes=0-${TEXT_BYTES_MAX - 1}` };
  const bytes = await api("GET", fileRoute(path), { query: { version }, headers, signal, bytes: true, timeoutMs: READ_TIMEOUT_MS });
  if (IMAGE.test(String.fromCharCode(...bytes.subarray(0, 12)))) return image(path, version, file);
  const isTruncated = file.size > TEXT_BYTES_MAX;
  const text = decodeText(bytes, isTruncated);
  if (text == null) return emptyState("file", "Binary file", "There is no preview. Download the file to open it.");
  return [
    isTruncated && el("p", { class: "notice" }, "This is the first 64 KiB. Download the file to see all of it."),
    el("pre", { class: "preview-text", tabindex: 0, role: "region", "aria-label": "Preview" }, text),
  ];
}

/** The preview of `path`, whose attributes are `file`, with its details and buttons. */
export async function preview(path, version, file, signal, deleteButton) {
  const special = SPECIAL_TYPES[file.type];
  const mode = `mode ${file.permissions.toString(8).padStart(4, "0")}`;
  const details = [special ?? formatBytes(file.size), formatTime(file.mtime_ns), mode, `owner ${file.owner}:${file.group}`];
  const buttons = el("div", { class: "row" }, !special && downloadLink(path, version, "Download"), deleteButton);
  return el(
    "div",
    { class: "card-body stack" },
    el("div", { class: "preview-head" }, el("p", { class: "muted" }, details.join(" · ")), buttons),
    special ? emptyState("file", "Special file", `A ${special} has no stored content.`) : await content(path, version, file, signal),
  );
}
