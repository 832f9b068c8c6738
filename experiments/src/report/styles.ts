/** The colours and styles of reports. Plots refer to colours as CSS variables, so that a page can theme them. */

export const palette: Readonly<Record<string, readonly [light: string, dark: string]>> = {
  paper: ['#f6f3ec', '#100f0c'],
  card: ['#fffdf8', '#191712'],
  sunk: ['#eee8db', '#221f18'],
  ink: ['#1e1b15', '#f4efe4'],
  soft: ['#655e50', '#aca390'],
  faint: ['#bdb5a3', '#575143'],
  line: ['#e3dccd', '#2d2920'],
  honey: ['#f2ac1d', '#f0ad2b'],
  dead: ['#b3261e', '#ff7d6e'],
  doubt: ['#7442b8', '#c5a4f7'],
  new: ['#1b5fc1', '#84b8ff'],
  v0: ['#6f675a', '#b8af9d'],
  v1: ['#e3a008', '#f5c542'],
  v2: ['#cf5b12', '#f0813a'],
  v3: ['#8e1538', '#f0587e'],
  v4: ['#1b5fc1', '#84b8ff'],
  v5: ['#13866f', '#4fd1b3'],
};

/** The number of variants that colour can tell apart. */
export const MAX_COLOURS = 6;

/** In this order, neighbours differ in both hue and lightness. */
const variantOrder = [0, 1, 4, 3, 5, 2];
/** Lengths of dashes and gaps in pixels. They tell curves apart in grey too. */
const variantDashes = [undefined, '9 4', '2 4', '10 4 2 4', '5 6', '16 5'];

/** The pattern of a variant's curve, or undefined for a solid line. */
export function variantDash(index: number, count: number): string | undefined {
  return count <= MAX_COLOURS ? variantDashes[index] : undefined;
}

/** The baseline is grey. If the colours are too few, all other variants share one. */
export function variantColour(index: number, count: number): string {
  if (count === 1) return 'var(--v1)';
  return `var(--v${count <= MAX_COLOURS || index === 0 ? variantOrder[index] : 2})`;
}

const variables = (theme: 0 | 1) =>
  Object.entries(palette)
    .map(([name, colours]) => `--${name}:${colours[theme]}`)
    .join(';');

const FONTS = 'system-ui,Segoe UI,Roboto,Helvetica Neue,Arial,sans-serif';

export const PLOT_STYLES = `
svg { overflow: visible }
text { font: 11.5px ${FONTS}; fill: var(--soft) }
text.tick { text-anchor: middle }
text.end { text-anchor: end }
text.label { font-size: 13px; fill: var(--ink) }
text.heading { font-size: 16px; font-weight: 650; fill: var(--ink) }
text.alarm { fill: var(--dead); font-weight: 700 }
.halo { fill: var(--ink); stroke: var(--paper); stroke-width: 4; stroke-linejoin: round; paint-order: stroke }
.grid { stroke: var(--line) }
.limit { stroke: var(--ink); stroke-width: 1.2; stroke-dasharray: 3 4 }
.median { stroke: var(--ink); stroke-width: 1.5 }
.band { fill: currentColor; opacity: .19 }
.dot { fill: currentColor; opacity: .8 }
.hollow { fill: var(--paper); stroke: currentColor; stroke-width: 1.5 }
.curve { fill: none; stroke: currentColor; stroke-width: 2; stroke-linejoin: round;
  vector-effect: non-scaling-stroke }
.trace { stroke-width: 1.5; stroke-linecap: round; opacity: .8 }
`;

export const PAGE_STYLES = `
:root { color-scheme: light; ${variables(0)} }
@media screen and (prefers-color-scheme: dark) { :root { color-scheme: dark; ${variables(1)} } }
* { box-sizing: border-box; margin: 0; padding: 0 }
body { background: var(--paper); color: var(--ink); font: 14px/1.45 ${FONTS};
  font-variant-numeric: tabular-nums; overflow-wrap: anywhere }
svg { display: block; flex: none }
ul { list-style: none }
ol { margin-top: 6px; list-style-position: inside }
small, .note { color: var(--soft); font-size: 12.5px; font-weight: 400 }
small { display: block }
header { background: var(--card); border-bottom: 1px solid var(--line) }
header div, main { max-width: 1200px; margin: auto; padding: 12px 32px }
header div { display: flex; flex-wrap: wrap; align-items: center; gap: 8px }
header b { font-size: 17px; margin-right: 10px }
header .note { margin-left: auto; padding: 4px 11px; border-radius: 14px; background: var(--sunk) }
main { padding-block: 26px 48px }
h1 { font-size: 27px; line-height: 1.2; letter-spacing: -.02em }
h2 { font-size: 15px }
h3 { font-size: 13px; font-weight: 600 }
.answer { display: flex; gap: 12px; margin: 14px 0; max-width: 980px; font-size: 17px }
.answer p + p { margin-top: 6px }
.answer svg { margin-top: 1px }
.warnings { border-left: 3px solid var(--doubt); padding-left: 22px; margin-left: 9px; color: var(--soft) }
.top { display: grid; grid-template-columns: minmax(0, 1fr) 260px; gap: 0 40px }
section, .tiles { margin-top: 28px }
.stacked .facts ul { columns: 420px; column-gap: 40px }
.stacked .facts li { break-inside: avoid }
.facts h2 { margin-bottom: 8px }
.stages ul { margin-top: 10px }
.facts li, .stages li { display: flex; gap: 9px; margin-bottom: 8px }
.facts li svg, .stages li svg { margin-top: 2px }
pre { padding: 10px 12px; border-radius: 8px; background: var(--sunk); white-space: pre-wrap;
  font: 12px/1.6 ui-monospace,monospace; user-select: all }
.evidence { margin-top: 6px; user-select: text }
a[href] text { text-decoration: underline }
.operations path:hover { stroke: var(--ink) }
pre span { display: inline-block }
.tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(150px, 1fr)); gap: 12px }
.tiles li { padding: 12px 16px; background: var(--card); border: 1px solid var(--line); border-radius: 10px }
.tiles b { font-size: 22px; letter-spacing: -.02em }
.legend { display: flex; flex-wrap: wrap; gap: 2px 18px; margin-top: 8px; font-size: 13px }
.swatch { display: inline-block; margin-right: 8px; vertical-align: middle }
.panels { display: grid; grid-template-columns: repeat(auto-fit, minmax(198px, 1fr)); gap: 12px 8px;
  margin-top: 10px; align-items: start }
.plot { padding: 10px 20px 0 44px }
table { width: 100%; margin-top: 6px; border-collapse: collapse }
tr { border-bottom: 1px solid var(--line) }
th, td { padding: 4px 0 4px 10px; text-align: right; font-weight: 400; line-height: 1.3;
  overflow-wrap: break-word }
.scroll td { white-space: nowrap }
th:first-child { padding-left: 0; text-align: left; overflow-wrap: anywhere }
thead th { color: var(--soft); font-size: 12.5px; vertical-align: bottom }
.rows th:first-child { width: 18% }
.rows .strip { width: 40%; padding-inline: 36px 24px }
@media (min-width: 1100px) { main > section .rows table { table-layout: fixed } }
.bad { color: var(--dead); font-weight: 650 }
.scroll { overflow-x: auto; font-size: 13px }
.scroll th:first-child { min-width: 130px; position: sticky; left: 0; background: var(--paper) }
details { margin-top: 8px }
summary { width: fit-content; padding: 4px 0; cursor: pointer; color: var(--soft); font-size: 12.5px }
@media (max-width: 900px) { .top { display: block } }
@media screen and (max-width: 680px) {
  header div, main { padding-inline: 16px }
  header .note { margin: 0; padding: 0; background: none }
  h1 { font-size: 22px }
  .answer { font-size: 15px }
  summary { padding: 11px 0 }
  .rows tr { display: flex; flex-wrap: wrap }
  .rows :is(th, td) { flex: 1; min-width: 0; padding: 3px 6px 0 0; text-align: left }
  .rows th:first-child { flex: 100%; padding-top: 8px; font-weight: 600 }
  .rows thead th:first-child { display: none }
  .rows .strip { flex: 100%; padding: 4px 24px 4px 10px }
}
@media print {
  :root { --paper: #fff; print-color-adjust: exact; zoom: .75 }
  section, tr, .panels div { break-inside: avoid }
  details:not([open]), summary { display: none }
}
${PLOT_STYLES}`;
