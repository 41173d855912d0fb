// Positions on the map, in pixels: of regions, of the arcs between them, and of labels that avoid each other.

/** In pixels per degree. The outline is too coarse for a closer view. */
const SCALE_MAX = 24;
/** Meridians are drawn this much closer than parallels, which keeps the shapes at the latitudes of most regions. */
const ASPECT = 0.82;
const MARKER_DISTANCE_MIN = 26;

const distance = (a, b) => Math.hypot(b.x - a.x, b.y - a.y);
const clamp = (value, centre, reach) => Math.max(centre - reach, Math.min(centre + reach, value));
/** The fractions that divide 0 to 1 into `count` steps. */
const steps = (count) => Array.from({ length: count - 1 }, (_, index) => (index + 1) / count);
const extent = (values) => ({ span: Math.max(...values) - Math.min(...values), middle: (Math.max(...values) + Math.min(...values)) / 2 });

/** Fits the regions into the frame. `land` is the matrix that maps world.svg onto it. */
export function project(regions, { width, height }) {
  const atlantic = regions.map((region) => region.longitude);
  const pacific = atlantic.map((longitude) => (longitude + 360) % 360);
  const longitudes = extent(pacific).span < 0.7 * extent(atlantic).span ? pacific : atlantic;
  const across = extent(longitudes);
  const down = extent(regions.map((region) => region.latitude));
  const scale = Math.min(
    (width - 2 * Math.min(150, width * 0.12)) / (across.span * ASPECT),
    (height - 120) / down.span,
    regions.length > 1 ? SCALE_MAX : SCALE_MAX / 4,
  );
  const x = (longitude) => width / 2 + (longitude - across.middle) * scale * ASPECT;
  const y = (latitude) => height / 2 + 8 - (latitude - down.middle) * scale;
  const points = regions.map((region, index) => ({ x: x(longitudes[index]), y: y(region.latitude) }));
  return { points: separate(points), land: [(scale * ASPECT) / 10, 0, 0, scale / 10, x(0), y(0)] };
}

/** For regions without coordinates. */
export function ring(count, { width, height }) {
  const down = count === 1 ? 0 : height / 2 - 56;
  const across = Math.min(width / 2 - 64, down * 1.8);
  const start = count === 2 ? Math.PI : -Math.PI / 2;
  const angles = Array.from({ length: count }, (_, index) => start + (2 * Math.PI * index) / count);
  const middle = height / 2 + (count === 3 ? down / 4 : 0);
  return { points: angles.map((angle) => ({ x: width / 2 + across * Math.cos(angle), y: middle + down * Math.sin(angle) })) };
}

/** Moves markers apart until none covers another. */
function separate(points) {
  for (let round = 0; round < 20; round++) {
    for (const [index, a] of points.entries()) {
      for (const b of points.slice(index + 1)) {
        const push = (MARKER_DISTANCE_MIN - distance(a, b)) / 2;
        if (push <= 0) continue;
        const angle = Math.atan2(b.y - a.y, b.x - a.x);
        const [dx, dy] = [push * Math.cos(angle), push * Math.sin(angle)];
        Object.assign(a, { x: a.x - dx, y: a.y - dy });
        Object.assign(b, { x: b.x + dx, y: b.y + dy });
      }
    }
  }
  return points;
}

/** A curve from `a` to `b`. It bows away from the other `points`, so that it does not seem to end at one of them. */
export function arc(a, b, points, frame) {
  const length = distance(a, b);
  const middle = { x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 };
  const normal = { x: (a.y - b.y) / length, y: (b.x - a.x) / length };
  const others = points.filter((point) => point !== a && point !== b);
  const side = others.reduce((sum, point) => sum + (point.x - middle.x) * normal.x + (point.y - middle.y) * normal.y, 0) || normal.y || 1;
  const bow = -Math.sign(side) * Math.min(length * 0.16, frame.height * 0.3);
  const curves = [bow, -bow].map((offset) => {
    const control = { x: middle.x + normal.x * offset, y: middle.y + normal.y * offset };
    const along = (t, axis) => (1 - t) ** 2 * a[axis] + 2 * t * (1 - t) * control[axis] + t ** 2 * b[axis];
    const at = (t) => ({ x: along(t, "x"), y: along(t, "y") });
    const samples = steps(40).map(at);
    const clearance = Math.min(MARKER_DISTANCE_MIN, ...others.flatMap((point) => samples.map((sample) => distance(point, sample))));
    return { path: `M${a.x} ${a.y}Q${control.x} ${control.y} ${b.x} ${b.y}`, length, at, samples, clearance };
  });
  return curves[1].clearance > curves[0].clearance ? curves[1] : curves[0];
}

/** The point of the box that is nearest to `point`. */
export function nearestIn(box, point) {
  return { x: clamp(point.x, box.x, box.width / 2), y: clamp(point.y, box.y, box.height / 2) };
}

const overlaps = (a, b) => Math.abs(a.x - b.x) < (a.width + b.width) / 2 + 2 && Math.abs(a.y - b.y) < (a.height + b.height) / 2 + 2;
const covers = (box, point) => overlaps(box, { ...point, width: 0, height: 0 });

/** Points on the line from a marker to its label. */
function pointer(box, point) {
  const end = nearestIn(box, point);
  return steps(8).map((t) => ({ x: point.x + t * (end.x - point.x), y: point.y + t * (end.y - point.y) }));
}

/** Places labels greedily, where they cover no marker and no earlier label. A box is its centre, width and height. */
export class LabelPlacer {
  constructor(frame, points) {
    this.frame = frame;
    this.points = points;
    this.pointers = [];
    this.taken = points.map((point) => ({ ...point, width: 18, height: 18 }));
  }

  /** A box on the arc, or undefined if there is no space. */
  onArc(curve, size) {
    const boxes = [0.5, 0.58, 0.42, 0.66, 0.34, 0.74, 0.26, 0.82, 0.18, 0.9].map((t) => ({ ...curve.at(t), ...size }));
    // A short arc has no space between its markers, so its label may just touch it.
    const beside = [[0, -10], [0, 10], [-10, -12], [10, -12], [-10, 12], [10, 12]].map(([dx, dy]) => {
      return { ...size, x: boxes[0].x + dx, y: boxes[0].y + dy };
    });
    return this.#take([...boxes, ...beside].find((box) => this.#isFree(box)));
  }

  /** The best free box near the marker, or undefined. It covers few of the `avoided` points. */
  nearMarker(point, size, avoided) {
    const directions = [[0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]];
    const boxes = [12, 24, 38, 56, 78, 104].flatMap((gap) =>
      directions.map(([dx, dy]) => {
        const x = clamp(point.x + dx * (gap + size.width / 2), this.frame.width / 2, (this.frame.width - size.width) / 2 - 4);
        return { x, y: point.y + dy * (gap + size.height / 2), ...size };
      }),
    );
    const ranked = boxes.filter((box) => this.#isFree(box)).map((box) => ({ box, cost: this.#cost(box, point, avoided) }));
    const best = ranked.sort((a, b) => a.cost - b.cost)[0]?.box;
    if (best) this.pointers.push(...pointer(best, point));
    return this.#take(best);
  }

  /** In pixels of distance. A label should be near its marker and no other, with a pointer that crosses nothing. */
  #cost(box, point, avoided) {
    const gapTo = (other) => distance(nearestIn(box, other), other);
    const rivals = this.points.filter((other) => other !== point && gapTo(other) < Math.min(gapTo(point) + 8, 30));
    const crossed = this.taken.filter((other) => distance(other, point) > 0 && pointer(box, point).some((dot) => covers(other, dot)));
    const hidesPointer = this.pointers.some((dot) => covers(box, dot));
    const covered = avoided.filter((dot) => covers(box, dot));
    const isInward = (box.y - point.y) * (point.y - this.frame.height / 2) < 0;
    return gapTo(point) + 25 * rivals.length + 60 * (crossed.length + hidesPointer) + Math.min(3 * covered.length, 30) + 3 * isInward;
  }

  #isFree(box) {
    const fits = (centre, size, limit) => centre - size / 2 >= 2 && centre + size / 2 <= limit - 2;
    const isInside = fits(box.x, box.width, this.frame.width) && fits(box.y, box.height, this.frame.height);
    return isInside && !this.taken.some((other) => overlaps(box, other));
  }

  #take(box) {
    if (box) this.taken.push(box);
    return box;
  }
}
