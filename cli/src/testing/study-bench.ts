/** A temporary folder with a tiny study, for tests of the command line. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { startCli } from './run-cli.ts';

const TINY = `name: tiny
cluster: { bootstrap: 1, peers: 3 }
content: [{ name: a.bin, bytes: 64 KiB }]
expect: { downloads: { within: 60s } }
`;

/** `more` is added to the scenario. Files and processes end with the test. */
export function studyBench(more = 'vary: { content.0.seeders: [1, 2] }') {
  const root = mkdtempSync(join(tmpdir(), 'skep-study-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const at = (path: string) => join(root, path);
  const file = at('study.yaml');
  writeFileSync(file, TINY + more);
  const start = (...args: string[]) => {
    const running = startCli(args, at('state'));
    onTestFinished(() => void running.child.kill('SIGKILL'));
    return running;
  };
  const skep = (...args: string[]) => start(...args).finished;
  return { root, file, at, start, skep, read: (path: string) => readFileSync(at(path), 'utf8') };
}
