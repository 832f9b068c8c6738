/** A workload on a small store that can have planted bugs. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import type { HistoryEntry } from '@skep/contract/study/history';
import { expect } from 'vitest';

type Run = (args: string[]) => Promise<{ code: number | null; stdout: string; stderr: string }>;

export interface StoreOptions {
  readonly bug?: string;
  readonly workload?: object;
  readonly groups?: object;
  readonly timeline?: readonly object[];
}

export async function runStore(run: Run, options: StoreOptions = {}) {
  const { bug = '', workload, groups, timeline } = options;
  const folder = mkdtempSync(join(tmpdir(), 'skep-store-'));
  const files = ['store.py', 'ask.sh'];
  const store = {
    count: 2,
    files,
    command: ['python3', 'store.py'],
    env: { BUG: bug },
    ready: { tcp: 7000 },
  };
  const scenario = {
    name: 'store',
    cluster: { grace: '1s', groups: { store, ...groups } },
    workload: {
      nodes: 'store',
      add: 'bash ask.sh 127.0.0.1 $SKEP_VALUE',
      read: 'bash ask.sh 127.0.0.1',
      promises: ['durable', 'linearizable', 'ordered'],
      ...workload,
    },
    recovery: '6s',
    timeline: timeline ?? [{ at: '1s', fault: { kind: 'crash', nodes: 'store-1', for: '3s' } }],
  };
  try {
    cpSync(join(import.meta.dirname, 'stores'), folder, { recursive: true });
    writeFileSync(join(folder, 'store.yaml'), JSON.stringify(scenario));
    const { code, stdout, stderr } = await run([
      'run',
      join(folder, 'store.yaml'),
      '--out',
      join(folder, 'out'),
    ]);
    const said = stdout + stderr;
    const read = (name: string) =>
      globSync(`${folder}/out/*/${name}`)
        .map((path) => readFileSync(path, 'utf8'))
        .join('');
    expect(read('run.json'), said).not.toBe('');
    const record: RunRecord = JSON.parse(read('run.json'));
    const history: HistoryEntry[] = (read('history.ndjson').match(/.+/g) ?? []).map((line) =>
      JSON.parse(line),
    );
    const failed = record.expectations.filter(({ outcome }) => outcome === 'failed');
    return { code, said, record, history, failed: failed.map(({ expectation }) => expectation) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
