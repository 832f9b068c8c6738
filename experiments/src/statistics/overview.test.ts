import { expect, test } from 'vitest';
import { planStudy } from '../plan/plan.ts';
import { chartsOf } from '../report/charts/index.ts';
import { madeUpRun } from '../testing/made-up-results.ts';
import { analyse } from './analyse.ts';
import { overviewText } from './overview.ts';
import { resultsOfStudy } from './results.ts';

/** The variants take 1, 2, 3 and 4 s. */
function resultsWith(stormMeasure: string) {
  const text = `name: ab
vary:
  weather: { calm: {}, storm: { measure: [${stormMeasure}] } }
  cluster.peers: [2, 3]
measure: [downloadMedian]
expect:
  invariants: true
  variants:
    - { metric: downloadLast, of: "weather=storm,peers=3", atMost: 1, times: "weather=storm,peers=2" }
    - { metric: downloadLast, of: "weather=storm,peers=3", atMost: 5s }
    - { metric: downloadMedian, of: "weather=calm,peers=2", atMost: 5s }`;
  const study = planStudy(text, { seed: '1', runner: 'sim', version: '', repeats: 5 });
  return resultsOfStudy(
    study,
    study.runs.map((run, index) => ({ run, record: madeUpRun(1 + (index % 4)) })),
  );
}

test('the overview has a row for each case and each metric that the case measures', () => {
  const { overview, sentence } = analyse(resultsWith('downloadLast, elections'));
  expect(overviewText(overview!)).toEqual([
    ['weather', 'metric', '2', '3'],
    ['calm', 'Median download time', '1 s', '2 s'],
    ['storm', 'Slowest download', '3 s', '4 s'],
    ['', 'Elections', '–', '–'],
  ]);
  expect(sentence).toContain('2 met, 1 missed.');
});

test('the report marks a value with the worst outcome of its expectations', () => {
  const results = resultsWith('downloadLast');
  const [overview, ...plots] = chartsOf(results, analyse(results));
  expect(overview!.table!.rows.flatMap(({ cells }) => cells.map(({ text }) => text))).toEqual([
    '✓ 1 s',
    '2 s',
    '3 s',
    '✗ 4 s',
  ]);
  expect(plots.map(({ table }) => table!.rows.length)).toEqual([2, 2]);
});

test('a study that measures all cases alike has no overview', () => {
  expect(analyse(resultsWith('downloadMedian')).overview).toBeUndefined();
});
