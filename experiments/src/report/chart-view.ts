/** Lays out charts and tables as HTML. */
import { type ComponentChild, h } from 'preact';
import type { Chart, Row, Table } from './chart.ts';
import { Axis } from './plots/axis.ts';
import { STRIP_HEIGHT } from './plots/strips.ts';
import { LineSample, TimePlot, timePlotHeight } from './plots/time-plot.ts';

/** A chart with its heading, its legend and its numbers. */
export function ChartView({ id, title, note, legend, panels, table, numbers }: Chart): ComponentChild {
  const plots = panels?.map((panel) => {
    const plot = canvas(panel.title ?? title, timePlotHeight(panel), h(TimePlot, panel));
    return h('div', null, panel.title && h('h3', null, panel.title), h('div', { class: 'plot' }, plot));
  });
  const keys = legend?.map(({ name, colour, dash }) => h('li', null, swatch(colour, dash), name));
  return h(
    'section',
    { id },
    h('h2', null, title),
    h('p', { class: 'note' }, note),
    keys && h('ul', { class: 'legend' }, keys),
    plots && h('div', { class: 'panels' }, plots),
    table && h(TableView, table),
    numbers && h(FoldedTable, { label: 'The numbers behind this plot', table: numbers }),
  );
}

/** A table that the reader can open and close. */
export function FoldedTable(props: { label: string; table: Table; open?: boolean }): ComponentChild {
  return h('details', { open: props.open }, h('summary', null, props.label), h(TableView, props.table));
}

function TableView({ headings, rows, scale }: Table): ComponentChild {
  const head = h(
    'tr',
    null,
    headings.map((heading) => h('th', null, heading)),
    scale && h('th', { class: 'strip' }, canvas('Plot', 16, h(Axis, { scale, y: 12 }))),
  );
  const table = h('table', null, h('thead', null, head), h('tbody', null, rows.map(rowView)));
  return h('div', scale ? { class: 'rows' } : { class: 'scroll', tabindex: 0 }, table);
}

function rowView({ name, detail, colour, cells, strip }: Row): ComponentChild {
  return h(
    'tr',
    null,
    h('th', null, colour && swatch(colour), name, detail && h('small', null, detail)),
    cells.map(({ text, detail, isBad }) =>
      h('td', isBad ? { class: 'bad' } : null, text, detail && h('small', null, detail)),
    ),
    strip && h('td', { class: 'strip', style: { color: colour } }, canvas(name, STRIP_HEIGHT, strip)),
  );
}

function canvas(label: string, height: number, plot: ComponentChild): ComponentChild {
  return h('svg', { width: '100%', height, role: 'img', 'aria-label': label }, plot);
}

function swatch(colour: string, dash?: string): ComponentChild {
  const size = { width: 28, height: 4 };
  return h('svg', { class: 'swatch', ...size, 'aria-hidden': true }, h(LineSample, { colour, dash, y: 2 }));
}
