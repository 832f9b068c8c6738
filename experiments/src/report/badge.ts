/** The hexagon that shows a verdict. */
import { type ComponentChild, h } from 'preact';

const badges = {
  logo: { fill: 'var(--honey)', stroke: 'none', d: '' },
  passed: { fill: 'var(--honey)', stroke: '#2b1c00', d: 'M6 10l3 3 5-6' },
  failed: { fill: 'var(--dead)', stroke: 'var(--paper)', d: 'M7 7l6 6m0-6l-6 6' },
  inconclusive: { fill: 'var(--doubt)', stroke: 'var(--paper)', d: 'M6 10h8' },
};

export function badge(kind: keyof typeof badges, size: number): ComponentChild {
  const { fill, stroke, d } = badges[kind];
  return h(
    'svg',
    { width: size, height: size, viewBox: '0 0 20 20', role: 'img', 'aria-label': kind },
    h('path', { d: 'M10 0l9 5v10l-9 5-9-5V5z', style: { fill } }),
    h('path', { d, fill: 'none', 'stroke-width': 2, 'stroke-linecap': 'round', style: { stroke } }),
  );
}
