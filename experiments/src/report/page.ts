import { hasGroupWith, metricNamed, type RunRecord } from '@skep/contract';
import { failuresOf } from '@skep/contract/events/node-rows';
import { firstLineOf } from '@skep/contract/words';
import { type ComponentChild, h } from 'preact';
import { renderToString } from 'preact-render-to-string';
import { hasSecrets, SECRETS_NOTE } from '../plan/plan-secrets.ts';
import { analyse } from '../statistics/analyse.ts';
import { describeFault, faultsBeforeFailure } from '../statistics/first-failure.ts';
import { formatValue } from '../statistics/format.ts';
import type { StudyResults } from '../statistics/results.ts';
import { comparedResults } from '../statistics/run-lengths.ts';
import type { StudySummary } from '../statistics/summary.ts';
import { badge } from './badge.ts';
import { ChartView, FoldedTable } from './chart-view.ts';
import { chartsOf } from './charts/index.ts';
import { NodeTimelines } from './node-timeline.ts';
import { Stages } from './stages.ts';
import { PAGE_STYLES } from './styles.ts';
import { metricsTable, runsTable } from './tables.ts';

interface ReportProps {
  readonly results: StudyResults;
  readonly summary: StudySummary;
}

const POLICY = "default-src 'none'; style-src 'unsafe-inline'; img-src data:";

/** Renders the report of a run or a study: one HTML file without scripts or external requests. */
export function renderReport(results: StudyResults, summary = analyse(results)): string {
  const head = h(
    'head',
    null,
    h('meta', { charset: 'utf-8' }),
    h('meta', { name: 'viewport', content: 'width=device-width,initial-scale=1' }),
    h('meta', { 'http-equiv': 'Content-Security-Policy', content: POLICY }),
    h('title', null, `${summary.question} · Skep`),
    h('link', { rel: 'icon', href: 'data:,' }),
    h('style', { dangerouslySetInnerHTML: { __html: PAGE_STYLES } }),
  );
  const body = h('body', null, h(Header, results), h(Report, { results: comparedResults(results), summary }));
  return `<!doctype html>\n${renderToString(h('html', { lang: 'en' }, head, body))}\n`;
}

function Header({ variants }: StudyResults): ComponentChild {
  const runs = variants.flatMap((variant) => variant.runs);
  const facts = new Set([
    runs.length === 1 ? `seed ${runs[0]!.seed}` : `${runs.length} runs`,
    ...runs.map(({ runner }) => runner),
    ...runs.map(({ versions }) => `Skep ${versions.skep}`),
    ...runs.flatMap(({ kernel }) =>
      kernel ? `Linux ${kernel.release}, TCP ${kernel.congestionControl}, delay by ${kernel.delay}` : [],
    ),
  ]);
  const chip = h('span', { class: 'note' }, [...facts].join(' · '));
  return h(
    'header',
    null,
    h('div', null, badge('logo', 22), h('b', null, 'Skep'), variants[0]!.plan.name, chip),
  );
}

function Report({ results, summary }: ReportProps): ComponentChild {
  const { question, verdict, headline, failure, sentence, warnings, runs } = summary;
  const failedRun = runs.planned === 1 && verdict === 'failed' ? results.variants[0]!.runs[0] : undefined;
  const [onlyRun] = runs.planned === 1 ? results.variants[0]!.runs : [];
  const sawFailure = onlyRun?.expectations.some(({ causedBy }) => causedBy !== undefined);
  const explainedRun = sawFailure ? onlyRun : failedRun;
  const words = failedRun ? failure : `${failure} ${sentence}`;
  const answer = words.trim().replace(/(?<=\d) (?=%|m?s\b|[KMGT]iB)/g, '\u00a0');
  const [firstLine, ...laterLines] = answer.split('\n');
  const isCut = results.variants.some(({ sharedUntilMs = {} }) => Object.keys(sharedUntilMs).length > 0);
  const charts = chartsOf(results, summary);
  const views: ComponentChild[] = charts.map((chart) => h(ChartView, chart));
  // Only these curves are tall enough to stand beside the facts alone. An overview stands above them.
  const beside =
    ['completion', 'messages'].includes(charts[0]?.id ?? '') || summary.overview ? 1 : charts.length;
  // The rows of the nodes explain a failure, so they come early then. Only the charts of messages explain it better.
  const leading =
    runs.passed === runs.planned
      ? charts.length
      : charts.findLastIndex(({ id }) => id.startsWith('messages')) + 1;
  const timelines = h(NodeTimelines, results);
  if (leading > 0) views.splice(leading, 0, timelines);
  const warningList = h(
    'ul',
    { class: 'warnings' },
    warnings.map((warning) => h('li', null, warning)),
  );
  return h(
    'main',
    null,
    h('h1', null, question),
    h(
      'div',
      { class: 'answer' },
      badge(verdict, 22),
      h(
        'div',
        null,
        h('p', null, h('b', null, headline), ' ', firstLine),
        laterLines.map((line) => h('p', null, line)),
        isCut && h('p', null, 'The curves below show whole runs.'),
      ),
    ),
    !failedRun && warningList,
    h(Stages, results),
    explainedRun && h(FaultsBefore, explainedRun),
    leading === 0 && timelines,
    h(Evidence, summary),
    failedRun && warnings.length > 0 && section('Warnings', warningList),
    h(
      'div',
      { class: summary.overview ? 'stacked' : 'top' },
      h('div', null, runs.planned === 1 && h(Tiles, summary), views.slice(0, beside)),
      h(Facts, { results, summary }),
    ),
    views.slice(beside),
    h(Appendix, { results, summary }),
  );
}

const MAX_LISTED_FAULTS = 12;

function FaultsBefore(run: RunRecord): ComponentChild {
  // The picture of the stages already shows their updates.
  if (run.faults.every(({ kind }) => run.stages && kind === 'update')) return null;
  const faults = faultsBeforeFailure(run);
  const items = faults.slice(-MAX_LISTED_FAULTS).map((fault) => h('li', null, describeFault(fault)));
  const omitted = faults.length - items.length;
  return section(
    'Faults before the failure',
    faults.length === 0 && h('p', null, 'The failure came before the first fault.'),
    omitted > 0 && h('p', { class: 'note' }, `These are the last ${items.length} of ${faults.length}.`),
    h('ol', { start: omitted + 1 }, items),
  );
}

/** The later lines of each failure, such as a command's output. The column of facts is too narrow for them. */
function Evidence({ expectations }: StudySummary): ComponentChild {
  const failed = failuresOf(expectations, Infinity).filter(({ outcome }) => outcome === 'failed');
  const unjudged = expectations.filter(({ outcome }) => outcome === 'not-judged');
  return [...failed, ...unjudged].map(({ expectation, outcome, detail }) => {
    const [finding, ...lines] = detail.split('\n');
    if (lines.length === 0) return null;
    const evidence = h('pre', { class: 'evidence' }, lines.join('\n'));
    const title = outcome === 'failed' ? `Why ${expectation} failed` : `What Skep saw of ${expectation}`;
    return section(title, h('p', null, finding), evidence);
  });
}

function Tiles({ keyMetrics, labels, variants }: StudySummary): ComponentChild {
  const tiles = keyMetrics.map((metric) => {
    const { label, ...quantity } = metricNamed(metric, labels);
    const { value, note } = variants[0]!.metrics[metric]?.median ?? {};
    return h(
      'li',
      null,
      h('small', null, label),
      h('b', null, formatValue(value, quantity)),
      note && h('small', null, note),
    );
  });
  return h('ul', { class: 'tiles' }, tiles);
}

function Facts({ results, summary }: ReportProps): ComponentChild {
  // Lines break between options, not after their dashes.
  const command = results.command.split(/(?<= )(?=--)/).map((part) => h('span', null, part));
  const expectations = summary.expectations.map(({ expectation, outcome, detail }) =>
    h(
      'li',
      null,
      badge(outcome === 'not-judged' ? 'inconclusive' : outcome, 16),
      h('p', null, expectation, h('small', null, outcome === 'passed' ? detail : firstLineOf(detail))),
    ),
  );
  return h(
    'div',
    { class: 'facts' },
    summary.changes && section('What happened', h('p', null, summary.changes)),
    expectations.length > 0 && section('What was expected', h('ul', null, expectations)),
    section(
      'Run it again',
      hasGroupWith(results.variants[0]!.plan.cluster, 'command') &&
        h(
          'p',
          null,
          'This uses the saved copy of your scenario. Put it beside your program first, because its paths are relative.',
        ),
      h('pre', null, command),
      results.variants.some(({ plan }) => hasSecrets(plan)) && h('p', { class: 'note' }, SECRETS_NOTE),
    ),
  );
}

const METHOD =
  'Each value is the median over the runs of a variant, and each difference is from the first variant. ' +
  'Ranges are 95 % bootstrap intervals from resampling whole runs. They are not adjusted for multiple comparisons.';

function Appendix({ results, summary }: ReportProps): ComponentChild {
  const { description } = results.variants[0]!.plan;
  const isStudy = summary.runs.planned > 1;
  return [
    description && section('The scenario', h('p', null, description)),
    section(
      'All numbers',
      isStudy && h('p', { class: 'note' }, METHOD),
      h(FoldedTable, {
        label: 'Every metric',
        table: metricsTable(summary),
        open: results.variants.length <= 4,
      }),
      isStudy && h(FoldedTable, { label: 'Every run', table: runsTable(results, summary) }),
    ),
  ];
}

function section(title: string, ...content: ComponentChild[]): ComponentChild {
  return h('section', null, h('h2', null, title), content);
}
