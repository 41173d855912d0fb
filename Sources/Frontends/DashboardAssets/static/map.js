// Draws regions and links. One unit is one pixel, so text keeps its size on a phone.
import { svg, update } from "./dom.js";
import { arc, LabelPlacer, nearestIn, project, ring } from "./overview-geometry.js";

const LINE_HEIGHT = 15;
/** The sign in a marker, so that colour is not the only difference. */
const SIGNS = { good: "M-3.2 0.2l2.2 2.2l4.2 -4.6", warn: "M0 -3.6v3.8M0 3.4v0.1", bad: "M-2.7 -2.7l5.4 5.4M2.7 -2.7l-5.4 5.4" };

const ruler = document.createElement("canvas").getContext("2d");

/** Every digit is measured as 0, so that a label does not move when its number changes. */
function textWidth(text, weight = 600) {
  ruler.font = `${weight} 12px ${getComputedStyle(document.body).fontFamily}`;
  return Math.ceil(ruler.measureText(text.replace(/\d/g, "0")).width);
}

const rectangle = ({ x, y, width, height }, rx) => svg("rect", { x: x - width / 2, y: y - height / 2, width, height, rx });

/** The world three times in a row, for a view across the date line. */
function landShape() {
  const copies = [-3600, 0, 3600].map((x) => svg("use", { href: "/assets/world.svg#land", x }));
  return svg("g", { class: "land" }, copies);
}

function regionLabel(region, box, point, detail) {
  const top = box.y - (detail ? LINE_HEIGHT / 2 : 0);
  const end = nearestIn(box, point);
  return [
    svg("line", { x1: point.x, y1: point.y, x2: end.x, y2: end.y }),
    rectangle(box, 6),
    svg("text", { x: box.x, y: top }, region.name),
    detail && svg("text", { x: box.x, y: top + LINE_HEIGHT, class: "detail" }, detail),
  ];
}

function linkLabel(link, curve, placer) {
  const width = textWidth(link.text) + 14;
  const tall = link.detail && placer.onArc(curve, { width: Math.max(width, textWidth(link.detail, 400) + 14), height: 20 + LINE_HEIGHT });
  const box = tall ?? placer.onArc(curve, { width, height: 20 });
  if (!box) return null;
  const top = box.y - (tall ? LINE_HEIGHT / 2 : 0);
  return svg(
    "g",
    { class: `time ${link.tone}` },
    rectangle(box, 10),
    svg("text", { x: box.x, y: top }, link.text),
    tall && svg("text", { x: box.x, y: top + LINE_HEIGHT, class: "detail" }, link.detail),
  );
}

function marker(region, point) {
  const parts = [svg("circle", { class: "halo", r: 13 }), svg("circle", { r: 8 }), svg("path", { d: SIGNS[region.tone] })];
  return svg("g", { class: "marker", transform: `translate(${point.x} ${point.y})` }, parts);
}

/**
 * Fills `container`. A label without free space is left out: the table under the map has every value.
 * @param {{regions: {name, title, latitude, longitude, tone, note}[], links: {from, to, tone, text, detail}[], description: string,
 *     selected: string, onSelect: (name: string) => void}} content `description` states the faults for screen readers.
 */
export function drawMap(container, { regions, links, description, selected, onSelect }) {
  const isCrowded = regions.length > 6;
  container.classList.toggle("crowded", isCrowded);
  const frame = { width: container.clientWidth, height: container.clientHeight };
  const isLocated = regions.length > 0 && regions.every((region) => region.latitude != null && region.longitude != null);
  const { points, land } = isLocated ? project(regions, frame) : ring(regions.length, frame);
  // Not an attribute: a changed element is replaced and requests world.svg again, which fails while the node is unreachable.
  container.style.setProperty("--land", land ? `matrix(${land})` : "none");
  const pointOf = (name) => points[regions.findIndex((region) => region.name === name)];
  const curves = links.map((link) => arc(pointOf(link.from), pointOf(link.to), points, frame));
  const curvePoints = curves.flatMap((curve) => curve.samples);
  const placer = new LabelPlacer(frame, points);
  const isWide = frame.width >= 600;
  // Many arcs from one region run side by side, so their times go to the labels at their far ends.
  const isBundled = (link) => isCrowded && link.from === selected && !link.detail;

  const places = regions.map((region, index) => {
    const title = region.title === region.name ? null : region.title;
    const time = links.find((link) => isBundled(link) && link.to === region.name)?.text;
    const detail = region.note ?? (isWide ? (isCrowded ? time : title) : null);
    const width = Math.max(textWidth(region.name), textWidth(detail ?? "", 400)) + 14;
    const box = placer.nearMarker(points[index], { width, height: (detail ? 2 : 1) * LINE_HEIGHT + 6 }, curvePoints);
    const data = { "data-region": region.name, "data-selected": region.name === selected };
    return svg(
      "g",
      { class: `place ${region.tone}`, ...data, onclick: () => onSelect(region.name) },
      svg("title", {}, [region.name, title, region.note].filter(Boolean).join(" · ")),
      box && regionLabel(region, box, points[index], detail),
      marker(region, points[index]),
    );
  });

  // Short arcs have the fewest places for a label, so they choose first.
  const shortestFirst = [...links.entries()].filter(([, link]) => !isBundled(link)).sort(([a], [b]) => curves[a].length - curves[b].length);
  const times = shortestFirst.map(([index, link]) => linkLabel(link, curves[index], placer));

  const arcs = links.map((link, index) => svg("path", { class: `arc ${link.tone}`, d: curves[index].path }));
  const label = "Map of the regions. The table that follows has the same round trips.";
  const layers = [arcs, places, times].map((layer) => svg("g", {}, layer));
  const attributes = { role: "img", "aria-label": label, "aria-describedby": "map-faults" };
  update(container, svg("svg", attributes, land && landShape(), layers, svg("desc", { id: "map-faults" }, description)));
}
