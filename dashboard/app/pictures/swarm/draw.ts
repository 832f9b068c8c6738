/** Draws the links and the peers. Each has its own canvas, because the links change only once per second. */
import { statuses } from '@skep/contract/cluster/node-status';
import { numberOf } from '@skep/contract/cluster/slot-names';
import { bendOf, type Point, shortOf } from '../../cluster/comb.ts';
import { formatShare } from '../../model/format.ts';
import { type Layout, lookOf, type Place } from './layout.ts';
import { type Band, type Flow, type Member, ownerOf, type Swarm } from './model.ts';

export interface Scene {
  readonly swarm: Swarm;
  readonly layout: Layout;
  readonly selected: string | undefined;
  readonly colour: (name: string) => string;
}

type Context = CanvasRenderingContext2D;

/** More links would hide each other. */
export const MAX_LINKS = 250;
const font = (size: number, weight = 400) => `${weight} ${size}px system-ui, sans-serif`;

/** Draws a gentle curve between the edges of two peers, with an arrowhead of the length `head`. */
function drawCurve(context: Context, a: Place, b: Place, head: number): void {
  const bend = bendOf(a, b);
  const start = shortOf(bend, a, 0.8 * a.radius);
  const [end, tip] = [shortOf(bend, b, b.radius + head), shortOf(bend, b, b.radius)];
  const [dx, dy] = [(tip.x - end.x) / 2, (tip.y - end.y) / 2];
  context.beginPath();
  context.moveTo(start.x, start.y);
  context.quadraticCurveTo(bend.x, bend.y, end.x, end.y);
  context.stroke();
  context.beginPath();
  context.moveTo(tip.x, tip.y);
  context.lineTo(end.x - dy, end.y + dx);
  context.lineTo(end.x + dy, end.y - dx);
  context.fill();
}

/** A link has the colour of its receiver. While a peer is selected, only its own links are drawn. */
export function drawLinks(
  context: Context,
  { swarm, layout: { places }, selected = '', colour }: Scene,
): void {
  const flows = swarm.flows.filter(({ from, to }) => from !== to && places.has(from) && places.has(to));
  const [own, fastest] = [places.get(selected), flows[0]?.bytesPerSecond || 1];
  const moving = flows.filter(({ bytesPerSecond }) => bytesPerSecond > 0);
  // Many links are thinner, so that they do not merge.
  const [thinnest, widest] = own ? [1.6, 5] : [0.6, Math.max(1.5, Math.min(5, 450 / moving.length))];
  function draw({ from, to, bytesPerSecond }: Flow, name?: string) {
    const [a, b] = [places.get(from)!, places.get(to)!];
    context.lineWidth = thinnest + Math.min(widest, a.radius / 3) * (bytesPerSecond / fastest);
    context.strokeStyle = context.fillStyle = colour(name ?? b.colour);
    drawCurve(context, a, b, 4 + 1.5 * context.lineWidth);
  }
  context.globalAlpha = own ? 0.9 : 0.45;
  if (own === undefined) {
    for (const flow of moving.slice(0, MAX_LINKS)) draw(flow);
    return;
  }
  const queue = swarm.detail?.pieces.find(({ slot }) => slot === selected)?.queue;
  Object.assign(context, { lineWidth: 1, strokeStyle: colour('soft') }).setLineDash([2, 4]);
  for (const name of Object.values(queue?.waiting ?? {}).flat())
    if (places.has(name)) drawCurve(context, own, places.get(name)!, 0);
  context.setLineDash([]);
  for (const flow of moving) if (ownerOf(flow.to) === selected) draw(flow, 'honey');
  for (const flow of flows) if (flow.from === selected) draw(flow, 'ink');
}

function traceShape(path: Path2D, corners: readonly Point[], { x, y, radius }: Place, scale = 1): void {
  const size = radius * scale;
  path.moveTo(x + size * corners.at(-1)!.x, y + size * corners.at(-1)!.y);
  for (const corner of corners) path.lineTo(x + size * corner.x, y + size * corner.y);
}

function wordOf({ state, share }: Member): string {
  if (state !== 'serving') return state === 'left' ? state : statuses[state].word;
  return share === undefined ? '' : formatShare(share);
}

/** Each shape fills up with the peer's part of the file. A fake identity is solid while it gets data. */
function drawBand(context: Context, band: Band, { swarm, layout, selected, colour }: Scene): void {
  const look = lookOf(band);
  const fed = new Set(band.kind === 'fakes' ? swarm.flows.map(({ to }) => to) : []);
  const [shapes, levels, marks] = [new Path2D(), new Path2D(), new Path2D()];
  const ys = look.corners.map(({ y }) => y);
  const [top, bottom] = [Math.min(...ys), Math.max(...ys)];
  const members = band.members.filter(({ name }) => layout.places.has(name));
  for (const { name, share = +fed.has(name), state } of members) {
    const place = layout.places.get(name)!;
    const { x, y, radius } = place;
    traceShape(shapes, look.corners, place);
    if (name === selected) traceShape(marks, look.corners, place, 1 + 4 / radius);
    const level = radius * share * (bottom - top);
    if (state === 'serving') levels.rect(x - 1.2 * radius, y + radius * bottom - level, 2.4 * radius, level);
    // A peer that does not serve is empty. It is crossed out if there is no room for a word.
    else if (radius < 15)
      for (const side of [-0.5, 0.5]) {
        marks.moveTo(x - side * radius, y - radius / 2);
        marks.lineTo(x + side * radius, y + radius / 2);
      }
  }
  context.fillStyle = colour('card');
  context.fill(shapes);
  context.save();
  context.clip(levels);
  // A tint keeps the words readable, above and below the level.
  Object.assign(context, {
    fillStyle: colour(look.colour),
    globalAlpha: band.kind === 'fakes' ? 1 : 0.55,
  }).fill(shapes);
  context.restore();
  Object.assign(context, { lineWidth: 1.5, strokeStyle: colour(look.colour) }).stroke(shapes);
  Object.assign(context, { lineWidth: 2, strokeStyle: colour('ink') }).stroke(marks);
  const { radius } = layout.places.get(members[0]!.name)!;
  if (band.kind === 'fakes' || radius < 9) return;
  const [size, hasWords] = [Math.max(9, Math.min(13, 0.6 * radius)), radius >= 15];
  Object.assign(context, { fillStyle: colour('ink'), font: font(size, 600) });
  for (const { name } of members) {
    const { x, y } = layout.places.get(name)!;
    context.fillText(String(numberOf(name)), x, hasWords ? y - 2 : y + size / 3);
  }
  context.font = font(Math.max(9, 0.85 * size));
  for (const member of hasWords ? members : []) {
    const { x, y } = layout.places.get(member.name)!;
    context.fillText(wordOf(member), x, y + 0.8 * size, 1.7 * radius);
  }
}

export function drawPeers(context: Context, scene: Scene): void {
  Object.assign(context, { textAlign: 'center', lineJoin: 'round', lineCap: 'round' });
  for (const band of scene.swarm.bands) drawBand(context, band, scene);
}
