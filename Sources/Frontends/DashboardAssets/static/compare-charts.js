// The latency and availability charts. They are drawn in pixels, so that text keeps its size on a narrow screen.
// A `view` is {width, now, regions, rounds, marks}, and a mark is {time, label, isFault}.
import { OPERATIONS, availability, isOutage, outcome, spans } from "./compare-samples.js";
import { el, svg } from "./dom.js";
import { formatMs } from "./format.js";

export const WINDOW_MS = 60000;

const LEFT = 48;
const RIGHT = 44;
/** The same for both kinds. The top is above the probe's timeout. */
const [LEAST_MS, MOST_MS] = [0.1, 4000];
const LATENCY_TICKS = { 0.1: "0.1 ms", 1: "1 ms", 10: "10 ms", 100: "100 ms", 1000: "1 s" };
const STATE_NAMES = { ok: "Succeeded", failed: "Failed", down: "No node of the region responded" };
const LINE_STYLES = 6;

const clamp = (value, least, most) => Math.min(most, Math.max(least, value));
const lineClass = (index) => `line line-${index % LINE_STYLES}`;
const text = (x, y, style, content) => svg("text", { x, y, class: style }, content);
const xOf = ({ width, now }, time) => Math.round(LEFT + (width - LEFT - RIGHT) * clamp(1 - (now - time) / WINDOW_MS, 0, 1));
const visible = (view, list) => list.filter((span) => span.end > view.now - WINDOW_MS);

function box(view, span, attributes, ...children) {
  const x = xOf(view, span.start);
  return svg("rect", { x, width: Math.max(2, xOf(view, span.end) - x), ...attributes }, ...children);
}

function timeAxis(view, y) {
  const ages = view.width < 420 ? [60, 30, 0] : [60, 45, 30, 15, 0];
  return ages.map((age) => text(xOf(view, view.now - age * 1000), y, "middle", age ? `${age} s ago` : "now"));
}

/** A line at each fault and heal. The newest marks get their labels first; the others keep a tooltip if labels would overlap. */
function markers(view, top, bottom, hasLabels) {
  let free = view.width;
  const marks = view.marks.filter((mark) => mark.time > view.now - WINDOW_MS);
  return marks.toReversed().map(({ time, label, isFault }) => {
    const x = xOf(view, time);
    const width = label.length * 6.2 + 16;
    const left = Math.max(0, Math.min(x - width / 2, free - width));
    const fits = hasLabels && left + width <= free && x <= left + width;
    if (fits) free = left - 2;
    return svg(
      "g",
      { class: `mark ${isFault ? "fault" : "heal"}` },
      svg("title", {}, label),
      svg("line", { x1: x, x2: x, y1: top, y2: bottom }),
      fits && [svg("rect", { x: left, y: top - 18, width, height: 18, rx: 9 }), text(left + width / 2, top - 5, "middle", label)],
    );
  });
}

export function latencyChart(view, operation) {
  const [top, bottom, height] = [20, 166, 186];
  const yOf = (ms) => bottom - (bottom - top) * clamp(Math.log(ms / LEAST_MS) / Math.log(MOST_MS / LEAST_MS), 0, 1);
  const rounds = view.rounds.filter((round) => round.start > view.now - WINDOW_MS);

  const grid = Object.entries(LATENCY_TICKS).flatMap(([ms, label]) => {
    const y = Math.round(yOf(ms)) + 0.5;
    return [svg("line", { class: "grid", x1: LEFT, x2: view.width - RIGHT, y1: y, y2: y }), text(LEFT - 8, y + 4, "end", label)];
  });
  const outages = visible(view, spans(view.rounds, (round) => ({ state: isOutage(round, operation) })))
    .filter((span) => span.state)
    .flatMap((span) => {
      const [from, to] = [xOf(view, span.start), xOf(view, span.end)];
      const label = to - from > 110 && text((from + to) / 2, (top + bottom) / 2 + 5, "middle outage-label", `All ${operation}s fail`);
      return [box(view, span, { class: "outage", y: top, height: bottom - top }), label];
    });
  const lines = view.regions.map((region, index) => {
    const result = (round) => outcome(round, region, operation);
    const point = (round) => [xOf(view, round.start), yOf(result(round).ms).toFixed(1)];
    const successes = spans(rounds, result).filter((span) => span.state === "ok");
    // A dot ends each run of successes, and shows a run of one.
    const dots = successes.map((span) => point(span.rounds.at(-1))).map(([cx, cy]) => svg("circle", { cx, cy, r: 3 }));
    const d = successes.map((span) => `M${span.rounds.map(point).join("L")}`).join("");
    return svg("g", { class: lineClass(index) }, svg("title", {}, region), svg("path", { d }), dots);
  });
  return svg(
    "svg",
    { class: "chart", height, role: "img", "aria-label": `Latency of ${operation}s by region in the last minute` },
    [grid, timeAxis(view, height - 2), outages, markers(view, top, bottom, true), lines].map((layer) => svg("g", {}, layer)),
  );
}

/** The legend of the latency chart, with each region's result in `round`, which is null unless the probe is measuring. */
export function latencyValues(regions, round, operation) {
  return regions.map((region, index) => {
    const { state, ms, error } = round ? outcome(round, region, operation) : { state: "ok" };
    return el(
      "li",
      {},
      el("span", {}, svg("svg", { class: lineClass(index), "aria-hidden": "true" }, svg("path", { d: "M1 5H19" })), region),
      " ",
      el("strong", { class: state, title: error }, { ok: formatMs(ms), failed: "Failed", down: "Node down" }[state]),
    );
  });
}

export function availabilityChart(view) {
  const [regionHeight, stripHeight] = [47, 11];
  const bottom = view.regions.length * regionHeight;

  function strip(region, operation, y) {
    const all = visible(view, spans(view.rounds, (round) => outcome(round, region, operation)));
    const share = availability(all, view.now - WINDOW_MS);
    const boxes = all.map((span) => {
      const shape = span.state === "down" ? { y: y + stripHeight / 2 - 1, height: 2 } : { y, height: stripHeight, rx: 2 };
      const title = [STATE_NAMES[span.state], span.error].filter(Boolean).join(": ");
      return box(view, span, { class: span.state, ...shape }, svg("title", {}, title));
    });
    const isDown = all.at(-1)?.state === "down";
    const style = isDown ? "" : all.some((span) => span.state === "failed") ? "share reduced" : "share";
    const description = isDown ? "node down" : share === "–" ? "not measured" : `${share} available`;
    return svg(
      "g",
      { role: "img", "aria-label": `${region} ${operation}s: ${description}` },
      text(LEFT - 8, y + 9.5, "end", operation),
      svg("rect", { class: "track", x: LEFT, y, width: Math.max(0, view.width - LEFT - RIGHT), height: stripHeight, rx: 2 }),
      text(view.width, y + 9.5, `end ${style}`, isDown ? "down" : share),
      boxes,
    );
  }

  const rows = view.regions.flatMap((region, index) => {
    const y = index * regionHeight;
    const strips = OPERATIONS.map((operation, row) => strip(region, operation, y + 17 + row * (stripHeight + 3)));
    return [text(LEFT, y + 12, "region", region), ...strips];
  });
  const layers = [markers(view, 4, bottom, false), rows, timeAxis(view, bottom + 12)];
  return svg("svg", { class: "chart", height: bottom + 16 }, layers.map((layer) => svg("g", {}, layer)));
}
