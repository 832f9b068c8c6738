/** A bundle with a cut or changed file gives the same results as before, or an error that names the file. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BUNDLE_CHECKSUMS, bundleFiles } from '@skep/contract';
import { HISTORY_FILE } from '@skep/contract/study/history';
import { messageOf } from '@skep/contract/unknown-values';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { toCsv } from '../basics/csv.ts';
import { planStudy } from '../plan/plan.ts';
import { renderReport } from '../report/page.ts';
import { inconclusiveRecord } from '../statistics/results.ts';
import { readResults, recordFinding, StudyFolder } from '../study/study-folder.ts';
import { readData } from './bundle-reader.ts';

const SCENARIO = 'name: delays\nfor: 4s\ncluster: { groups: { app: { command: app } } }\n';
const dataFiles = [bundleFiles.events, bundleFiles.samples, HISTORY_FILE, 'observations.csv'];
const numbers = [10, 11, 9_000];

function finishedBundle() {
  const root = mkdtempSync(join(tmpdir(), 'skep-damage-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const study = planStudy(SCENARIO, { seed: '1', runner: 'process', version: '1' });
  const folder = StudyFolder.open(join(root, 'study'), study);
  const writer = folder.begin(study.runs[0]!);
  for (const atMs of numbers) {
    writer.event({ atMs, source: 'run', kind: 'condition-met', data: { condition: 'ready' } });
    writer.sample({
      atMs,
      slot: 'app-1',
      generation: 1,
      state: 'serving',
      metrics: { up: atMs },
      torrents: [],
    });
  }
  writer.history(numbers.map((beganMs) => ({ kind: 'stop', node: 'app-1', beganMs }) as never));
  writer.table(
    'observations.csv',
    toCsv(numbers.map((value) => ({ atMs: 1, node: 'app-1', name: 'ms', value }))),
  );
  writer.log('app-1', '   0.000 up\n');
  const bundle = writer.finish({ ...inconclusiveRecord(study, study.runs[0]!, ''), verdict: 'passed' }).path!;
  const data = readData(bundle);
  const readers = [
    () => renderReport(readResults(bundle)),
    () => renderReport(readResults(folder.path)),
    () => [...data.events()],
    () => [...data.samples()],
    () => [...data.history!()],
    () => data.table('observations.csv', numbers.length),
  ];
  const before = readers.map((read) => read());

  /** The message may name the damaged file, or one that the damaged list of checksums no longer fits. */
  function expectSameOrNamed(file: string, change: (bytes: Buffer) => Buffer): void {
    const path = join(bundle, file);
    const original = readFileSync(path);
    writeFileSync(path, change(Buffer.from(original)));
    try {
      for (const [index, read] of readers.entries()) {
        let result: unknown;
        try {
          result = read();
        } catch (error) {
          expect(messageOf(error)).toContain(file === BUNDLE_CHECKSUMS ? ' is damaged' : path);
          continue;
        }
        expect(result).toEqual(before[index]);
      }
    } finally {
      writeFileSync(path, original);
    }
  }
  return { bundle, expectSameOrNamed };
}

it('no cut and no changed byte gives another result', () => {
  const { expectSameOrNamed } = finishedBundle();
  const files = fc.constantFrom(bundleFiles.run, bundleFiles.scenario, BUNDLE_CHECKSUMS, ...dataFiles);
  const property = fc.property(
    files,
    fc.nat(),
    fc.option(fc.constantFrom(...'07x\n')),
    (file, place, character) =>
      expectSameOrNamed(file, (bytes) => {
        const at = place % bytes.length;
        return character === null ? bytes.subarray(0, at) : bytes.fill(character, at, at + 1);
      }),
  );
  fc.assert(property, { numRuns: 300 });
});

it('a bundle without checksums still opens, and a cut last line is an error there', () => {
  const { bundle, expectSameOrNamed } = finishedBundle();
  rmSync(join(bundle, BUNDLE_CHECKSUMS));
  expect([...readData(bundle).samples()]).toHaveLength(numbers.length);
  for (const file of dataFiles) expectSameOrNamed(file, (bytes) => bytes.subarray(0, -3));
});

it('the finding of a hunt does not count as damage', () => {
  const { bundle } = finishedBundle();
  recordFinding(bundle, 'It loses writes.');
  expect(readResults(bundle).variants[0]!.runs[0]!.finding).toBe('It loses writes.');
});
