/** The geometry of the picture: bootstrap nodes in a ring, around a honeycomb of peers. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Layout {
  readonly isSmall: boolean;
  readonly centre: Point;
  readonly ringRadius: number;
  /** The radius of a bootstrap node. */
  readonly nodeRadius: number;
  /** The distance from a cell's centre to its corners. */
  readonly cellRadius: number;
  readonly cells: readonly Point[];
}

export function layOut(width: number, height: number, ringSize: number, cellCount: number): Layout {
  const isSmall = width < 520;
  const [above, below, beside] = isSmall ? [46, 46, 36] : [68, 32, 150];
  const ringRadius = Math.max(60, Math.min((height - above - below) / 2, width / 2 - beside));
  const centre = { x: width / 2, y: (height + above - below) / 2 };
  const nodeRadius = Math.min(isSmall ? 15 : 21, (2.2 * ringRadius) / Math.max(1, ringSize));
  const places = centred(spiral(cellCount));
  const reach = Math.max(0, ...places.map(({ x, y }) => Math.hypot(x, y))) + 1;
  const cellRadius = Math.min(0.24 * ringRadius, (0.9 * ringRadius - nodeRadius - 8) / reach);
  const cells = places.map(({ x, y }) => ({ x: centre.x + x * cellRadius, y: centre.y + y * cellRadius }));
  return { isSmall, centre, ringRadius, nodeRadius, cellRadius, cells };
}

/** The centres of hexagons with radius 1, from the middle outwards and clockwise. */
function spiral(count: number): Point[] {
  const reach = Math.ceil(Math.sqrt(count / 2));
  const places = [];
  for (let row = -reach; row <= reach; row++)
    for (let column = -reach; column <= reach; column++) {
      const [x, y] = [Math.sqrt(3) * (column + row / 2), 1.5 * row];
      const turn = (Math.atan2(x, -y) + 2 * Math.PI) % (2 * Math.PI);
      places.push({ x, y, turn, distance: column * column + column * row + row * row });
    }
  return places.sort((a, b) => a.distance - b.distance || a.turn - b.turn).slice(0, count);
}

function centred(places: readonly Point[]): Point[] {
  const meanOf = (axis: keyof Point) => places.reduce((sum, place) => sum + place[axis], 0) / places.length;
  const [left, top] = [meanOf('x'), meanOf('y')];
  return places.map(({ x, y }) => ({ x: x - left, y: y - top }));
}

export const polar = (centre: Point, radius: number, angle: number): Point => ({
  x: centre.x + radius * Math.cos(angle),
  y: centre.y + radius * Math.sin(angle),
});

export const pair = ({ x, y }: Point) => `${x.toFixed(1)} ${y.toFixed(1)}`;

/** The path of a clockwise arc. */
export function arc(centre: Point, radius: number, from: number, to: number): string {
  const isLong = Number(to - from > Math.PI);
  return `M${pair(polar(centre, radius, from))}A${radius} ${radius} 0 ${isLong} 1 ${pair(polar(centre, radius, to))}`;
}

/** The control point of a gentle curve from `a` to `b`. */
export const bendOf = (a: Point, b: Point): Point => ({
  x: (a.x + b.x) / 2 + 0.16 * (b.y - a.y),
  y: (a.y + b.y) / 2 - 0.16 * (b.x - a.x),
});

/** The point at `part`, from 0 to 1, of that curve. */
export function along(a: Point, b: Point, part: number): Point {
  const bend = bendOf(a, b);
  const mix = (axis: keyof Point) =>
    (1 - part) ** 2 * a[axis] + 2 * part * (1 - part) * bend[axis] + part ** 2 * b[axis];
  return { x: mix('x'), y: mix('y') };
}

/** The point on the line from `a` to `b` that is `gap` away from `b`. */
export function shortOf(a: Point, b: Point, gap: number): Point {
  const part = gap / Math.hypot(a.x - b.x, a.y - b.y);
  return { x: b.x + (a.x - b.x) * part, y: b.y + (a.y - b.y) * part };
}
