/** The small symbols for states and events. */
import type { SignName } from '../model/lines.ts';

/** The path of a hexagon that stands on a corner. */
export function hexagon(radius: number): string {
  const corners = Array.from({ length: 6 }, (_, corner) => {
    const angle = (corner * Math.PI) / 3;
    return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`;
  });
  return `M${corners.join('L')}Z`;
}

const circle = (r: number) => `M0-${r}A${r} ${r} 0 1 1 0 ${r} ${r} ${r} 0 1 1 0-${r}Z`;

const shapes: Readonly<Record<SignName, string>> = {
  lead: circle(5.2),
  ok: circle(4.5),
  dead: 'M-4-4 4 4M4-4-4 4',
  gone: 'M-4 0H4',
  doubt: circle(4.6),
  new: 'M4.6-1A4.7 4.7 0 1 0 4 2.6M4.9-5V-.9H.9',
  cut: 'M-5.5 0H-2M2 0H5.5M-1.6 4 1.6-4',
  done: hexagon(5.6),
  seed: hexagon(5),
  wait: hexagon(5),
  data: circle(3.2),
};

/** For use inside an SVG. */
export const SignPath = ({ name, transform }: { name: SignName; transform?: string }) => (
  <path class={`sign sign-${name}`} d={shapes[name]} transform={transform} />
);

export const Sign = ({ name, size = 14 }: { name: SignName; size?: number }) => (
  <svg width={size} height={size} viewBox="-7 -7 14 14" aria-hidden="true">
    <SignPath name={name} />
  </svg>
);

export const Meter = ({ share }: { share: number }) => (
  <span class="meter">
    <i style={{ width: `${(100 * share).toFixed(1)}%` }} />
  </span>
);
