// Numbers and times as text. An unknown value is a dash.

const UNKNOWN = "–";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function formatBytes(bytes) {
  if (bytes == null) return UNKNOWN;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 100 ? 1 : 0)} ${UNITS[power]}`;
}

export function formatMs(ms) {
  if (ms == null) return UNKNOWN;
  return ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
}

/** "1,200", or with a noun "1 file" and "1,200 files". */
export function formatCount(count, noun = "", plural = `${noun}s`) {
  if (count == null) return UNKNOWN;
  const number = count.toLocaleString("en-US");
  return noun ? `${number} ${count === 1 ? noun : plural}` : number;
}

const TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @param {string | number | null} time RFC 3339, or nanoseconds since 1970. */
export function formatTime(time) {
  const date = new Date(typeof time === "number" ? time / 1e6 : time);
  return time == null || Number.isNaN(date.getTime()) ? UNKNOWN : TIME.format(date);
}

const TIME_OF_DAY = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const DAY = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });

/** An RFC 3339 time to the second, with its day unless that is today. */
export function formatRecentTime(time) {
  const date = new Date(time);
  if (time == null || Number.isNaN(date.getTime())) return UNKNOWN;
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? TIME_OF_DAY.format(date) : `${DAY.format(date)}, ${TIME_OF_DAY.format(date)}`;
}
