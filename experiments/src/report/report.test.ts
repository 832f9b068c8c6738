import type { ExpectationOutcome, RunEvent } from '@skep/contract';
import type { HistoryEntry } from '@skep/contract/study/history';
import { expect, test } from 'vitest';
import { historyOf } from '../testing/histories.ts';
import { madeUpRun, madeUpStudy, programFields, runsAround } from '../testing/made-up-results.ts';
import { renderReport } from './page.ts';
import { renderCharts } from './standalone.ts';

const healing = {
  faults: [{ atMs: 5_000, kind: 'crash' as const, words: 'killed', nodes: ['peer-1'], forMs: 0 }],
  redeployments: [{ slot: 'peer-1', generation: 2, atMs: 5_000, detectMs: 900, electMs: 0 }],
};

test('curves, bands, faults, limits and dots are at their times', () => {
  const figures = renderCharts(
    madeUpStudy({ a: [10, 15, 20, 25, 30].map((time) => madeUpRun(time, healing)) }),
  );
  // The limit of 40 s is the end of the axis.
  const curves = figures.get('completion.svg');
  expect(curves).toContain('class="curve" d="M0 100H50V0H100"');
  expect(curves).toContain('class="band" d="M0 100H25V0V0H75V100Z"');
  expect(curves).toContain('class="limit" x1="100%"');
  expect(curves).toContain('<title>peer-1 was killed</title><svg x="12.5%"');
  expect(curves).not.toContain('var(');
  const dots = figures.get('download-median.svg')!.match(/(?<=cx=")[\d.]+/g);
  expect(dots).toEqual(['0', '25', '50', '75', '100']);
});

test('a run without downloads shows only its healing', () => {
  const study = madeUpStudy({ a: [madeUpRun(1, { ...healing, downloads: [], metrics: {} })] });
  expect([...renderCharts(study).keys()]).toEqual(['healing-steps.svg', 'faults.svg']);
});

test('hostile names stay text, and the page loads nothing', () => {
  const name = '"></title></svg><script>alert(1)</script>';
  const runs = [
    madeUpRun(1, { ...healing, seed: name }),
    madeUpRun(1, { verdict: 'inconclusive', problem: name }),
  ];
  const study = {
    ...madeUpStudy({ [name]: runs, b: runs }, { question: name, description: name }),
    command: name,
  };
  for (const text of [renderReport(study), ...renderCharts(study).values()]) {
    expect(text).toContain('&lt;/title');
    expect(text).not.toMatch(/<script|src=|href="(?!data:)|url\(|@import/);
  }
});

test.each([
  ['no runs', []],
  ['no finished download', runsAround(Infinity)],
  ['only zeros', runsAround(0)],
  ['an unfinished healing', [madeUpRun(1, healing)]],
])('a study with %s has no broken numbers', (_, runs) => {
  for (const study of [madeUpStudy({ runs }), madeUpStudy({ runs, same: runs, other: runsAround(5) })]) {
    expect([renderReport(study), ...renderCharts(study).values()].join()).not.toMatch(
      /NaN|Infinity|undefined/,
    );
  }
});

test('16 variants get a plot each, in a small file', () => {
  const variants = Array.from({ length: 16 }, (_, index) => [`v${index}`, runsAround(10 + index)]);
  const html = renderReport(madeUpStudy(Object.fromEntries(variants)));
  expect(html.match(/<h3>/g)).toHaveLength(16);
  expect(html.length).toBeLessThan(150_000);
});

test('a long variant name breaks between its parameters', () => {
  const study = madeUpStudy({ 'seeders=1,leeches=8,seeder=lives': runsAround(5), b: runsAround(6) });
  expect(renderCharts(study).get('download-median.svg')).toContain('>seeder=lives<');
});

test('a long run of a dozen programs gets a small plot that keeps a spike, a gap and the fault', () => {
  const run = madeUpRun(1, { ...healing, downloads: [], metrics: { 'app.score': 1 }, durationMs: 100_000 });
  function* samples() {
    for (let atMs = 0; atMs <= 100_000; atMs += 50) {
      for (let peer = 1; peer <= 12; peer++) {
        const state = peer === 1 && atMs > 5_000 && atMs < 20_000 ? 'dead' : 'serving';
        const score = peer === 1 && atMs === 50_100 ? 100 : atMs % 7;
        yield { atMs, slot: `peer-${peer}`, generation: 1, state, metrics: { score }, torrents: [] };
      }
    }
  }
  const made = madeUpStudy({ a: [run] }, programFields);
  const html = renderReport({
    ...made,
    variants: [{ ...made.variants[0]!, example: { run, samples, events: () => [] } }],
  });
  const [figure] = /<section id="over-time-score".*?<\/section>/.exec(html)!;
  const [, first] = /class="curve trace" d="(.*?)"/.exec(figure)!;
  expect(first).toContain(' 50.1 0.0 ');
  expect(first!.match(/M/g)).toHaveLength(2);
  expect(figure).toContain('<title>peer-1 was killed</title><svg x="5%"');
  expect(figure).toContain('Each line is a node');
  expect(html.length).toBeLessThan(150_000);
  expect(html).not.toMatch(/download|leech|seeder|torrent|NaN|undefined/i);
});

test('a long workload gets a small picture that keeps a single lost add', () => {
  const run = madeUpRun(1, { downloads: [], metrics: {}, durationMs: 4_800_000, logs: ['app-1'] });
  function* history(): Generator<HistoryEntry> {
    for (let atMs = 0; atMs < 4_800_000; atMs += 50) {
      const timing = { beganMs: atMs, endedMs: atMs + 5, clockErrorMs: 0 };
      const mark = atMs === 1_000_000 ? 'lost' : undefined;
      yield {
        ...timing,
        slot: 'app-1',
        kind: 'add',
        value: 'v',
        output: '',
        code: atMs < 4_000_000 ? 0 : 1,
        mark,
      };
    }
  }
  const created = { atMs: 0, kind: 'cluster-created', data: { bootstrap: 0, peers: 0, programs: 'app=1' } };
  const example = { run, history, samples: () => [], events: () => [created as RunEvent] };
  const made = madeUpStudy({ a: [run] }, programFields);
  const html = renderReport({ ...made, variants: [{ ...made.variants[0]!, example }] });
  expect(html).toMatch(/d="M0 3h400"[^>]*><title>acknowledged add/);
  expect(html).toMatch(/d="M400 9h80"[^>]*><title>add with unknown result/);
  expect(html).toMatch(/d="M100 3h1"><title>lost add: v on app-1, 1000.000 to 1000.005 s</);
  expect(html.length).toBeLessThan(20_000);
});

test('the evidence of a failure keeps its lines', () => {
  const expectations = [{ expectation: 'durable', outcome: 'failed', detail: 'Lost.\none\ntwo' } as const];
  const html = renderReport(madeUpStudy({ a: [madeUpRun(1, { verdict: 'failed', expectations })] }));
  expect(html).toContain('<p>Lost.</p><pre class="evidence">one\ntwo</pre>');
});

function failedReport(outcome: Partial<ExpectationOutcome>, history: HistoryEntry[] = []): string {
  const faults = [
    { atMs: 2_000, kind: 'pause' as const, words: 'paused', nodes: ['app-1'], forMs: 500 },
    {
      atMs: 9_000,
      kind: 'crash' as const,
      words: 'killed by a power cut',
      nodes: ['app-1'],
      forMs: 1_000,
      cutsPower: true as const,
    },
  ];
  const violation = { atMs: 5_000, slot: 'app-1' };
  const failure = {
    expectation: 'durable',
    outcome: 'failed',
    detail: 'Lost.',
    violation,
    ...outcome,
  } as const;
  const fields = { downloads: [], metrics: { 'app.score': 1 }, logs: ['app-1'], warnings: ['A doubt.'] };
  const run = madeUpRun(1, { ...fields, verdict: 'failed', faults, expectations: [failure] });
  const created = { atMs: 0, kind: 'cluster-created', data: { bootstrap: 0, peers: 0, programs: 'app=1' } };
  const example = { run, history: () => history, samples: () => [], events: () => [created as RunEvent] };
  const made = madeUpStudy({ a: [run] }, programFields);
  return renderReport({ ...made, variants: [{ ...made.variants[0]!, example }] });
}

test('the report of a failed run starts with the failure, the faults before it and the timeline', () => {
  const html = failedReport({});
  expect(html).toMatch(
    /durable failed.*Faults before the failure.*<li>app-1 was paused at 2 s for 500 ms<.*What each node did.*A doubt/,
  );
  expect(html).not.toContain('<li>crash');
  expect(html).not.toMatch(/confidence|--repeats 10/);
});

test('a fault after the last lost add still counts as before the failure', () => {
  const html = failedReport({ reason: { kind: 'workload', problem: 'lost', message: 'Lost.' } });
  expect(html).toContain('<li>app-1 was killed by a power cut at 9 s for 1 s<');
});

test('the timeline marks an add that only some nodes lack', () => {
  const timing = { beganMs: 1_000, endedMs: 1_005, clockErrorMs: 0 };
  const add = {
    ...timing,
    slot: 'app-1',
    kind: 'add',
    value: 'v',
    output: '',
    code: 0,
    mark: 'missing',
  } as const;
  expect(failedReport({}, [add])).toContain('<title>add that some nodes lack');
});

test.each([
  ['durable', ['add that some nodes lack', 'lost add']],
  ['linearizable', ['stale read']],
  ['recovers', []],
])('if %s fails, only the marks %j are red', (expectation, expected) => {
  const marks = ['missing', 'lost', 'stale'] as const;
  const history = historyOf(['1 1 add 1', '1 2 add 2', '1 3 read']);
  const marked = history.map((entry, at) => ({ ...entry, slot: 'app-1', mark: marks[at]! }));
  const html = failedReport({ expectation }, marked);
  const red = html.matchAll(/--dead[^>]*><path[^>]*><title>(.+?)(?::| on )/g);
  expect([...red].map(([, look]) => look)).toEqual(expected);
});

test('the name of a node links to its log', () => {
  expect(failedReport({})).toMatch(/<a href=".\/logs\/app-1.log"><text[^>]*>app-1</);
});

test('a report never announces a log without showing it', () => {
  const detail = 'It crashed. Its log ends with:\npanic';
  const run = madeUpRun(1, {
    verdict: 'failed',
    expectations: [{ expectation: 'programs', outcome: 'failed', detail }],
  });
  const text = renderReport(madeUpStudy({ a: [run, run] })).replace(/<.*?>/g, '');
  expect(text.match(/ends with:.{5}/g)).toEqual(['ends with:panic']);
});
