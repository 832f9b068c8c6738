/** One careless import makes a command start much more slowly. `npm run bench -- commands` measures the time itself. */
import { readFileSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

/** Lists the sources that a command loads. The build has a comment with the path of each. `Response` stands for Node's `fetch` library. */
const LIST_SOURCES = String.raw`import { appendFileSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
const note = (lines) => appendFileSync(new URL('loaded', import.meta.url), lines.join('\n') + '\n');
registerHooks({
  load(url, context, next) {
    if (url.endsWith('.mjs')) note(readFileSync(new URL(url), 'utf8').match(/(?<=^\/\/ )\S+\.[jt]s$/gm) ?? []);
    return next(url, context);
  },
});
const { Response } = globalThis;
Object.defineProperty(globalThis, 'Response', { get: () => (note(['Response']), Response) });`;

const tooHeavy = [
  /^Response$/,
  /^node_modules\/(?!(zod|commander|bencode|uint8-util)\/)/,
  /^contract\/src\/(api\/endpoints|aws\/lambdas|cluster\/(agent|plan|runners)|scenario\/scenario|study\/bundle)\.ts$/,
  /^cli\/src\/runners\/registry\.ts$/,
  /^(sim|server|node-agent|conformance)\//,
];

it('loads only what the quick commands need', { timeout: 120_000 }, async () => {
  const { at, skep } = studyBench();
  writeFileSync(at('list.mjs'), LIST_SOURCES);
  const sourcesOf = async (line: string) => {
    writeFileSync(at('loaded'), '');
    const env = { NODE_OPTIONS: `--import=${pathToFileURL(at('list.mjs'))}` };
    const { code, stderr } = await runCli(line.split(' '), at('state'), env);
    expect(code, `${line}: ${stderr}`).toBe(0);
    return readFileSync(at('loaded'), 'utf8').split('\n');
  };
  const forHelp = await sourcesOf('--help');
  expect(forHelp).toContain('cli/src/program.ts');
  expect(forHelp.filter((path) => /zod|^cli\/src\/commands\//.test(path))).toEqual([]);

  const groups = { db: { count: 1, command: 'echo started; exec sleep 600', ready: { log: 'started' } } };
  writeFileSync(at('spec.json'), JSON.stringify({ groups }));
  onTestFinished(async () => void (await runCli(['down', '--delete-disks', '--yes'], at('state'))));
  expect(await skep('up', at('spec.json'))).toMatchObject({ code: 0 });
  for (const line of ['status', 'nodes', 'nodes --json', 'logs db-1', 'exec db-1 true']) {
    const sources = await sourcesOf(line);
    expect(sources, line).toContain('contract/src/cluster/cluster.ts');
    const heavy = sources.filter((path) => tooHeavy.some((pattern) => pattern.test(path)));
    expect(heavy, line).toEqual([]);
  }
  for (const line of [`cp db-1:/etc/passwd ${at('copy')}`, 'nodes stop db-1'])
    expect(await sourcesOf(line), line).not.toContain('cli/src/runners/registry.ts');
});
