import { expect, it } from 'vitest';
import { inlineScripts } from './inline-scripts.ts';
import { parseScenario, planStudy } from './plan.ts';

const sourceOf = (file: string) => `# ${file}\n\techo "é: {$&}" \\\n`;
const read = async (file: string) => sourceOf(file);
const options = { seed: '1', runner: 'process', version: '' };
const TEXT = `name: scripts
timeline:
  - { at: 1s, script: { file: a.sh } }
  - script:
      file: lib/b.py # a comment
      limit: 5s
    at: 2s
  - { at: 3s, script: { file: c.sh, source: given } }
`;

it('adds the source of each script and keeps the line numbers', async () => {
  const inlined = await inlineScripts(TEXT, read);
  expect(parseScenario(inlined).timeline.map(({ script }) => script)).toEqual([
    { file: 'a.sh', source: sourceOf('a.sh'), limitMs: 30_000 },
    { file: 'lib/b.py', source: sourceOf('lib/b.py'), limitMs: 5_000 },
    { file: 'c.sh', source: 'given', limitMs: 30_000 },
  ]);
  expect(inlined.split('\n').slice(6)).toEqual(TEXT.split('\n').slice(6));
  expect(await inlineScripts(inlined, read)).toBe(inlined);
});

it('names the line of each unreadable script', async () => {
  await expect(inlineScripts(TEXT, () => Promise.reject(new Error('gone')))).rejects.toMatchObject({
    mistakes: [{ line: 3 }, { line: 5 }],
  });
});

it('does not read files that are not scripts', async () => {
  const hostile = 'timeline: [{ at: 1s, script: { file: ../.ssh/id_rsa } }]';
  expect(await inlineScripts(hostile, read)).toBe(hostile);
});

it('refuses a scenario whose scripts were not inlined', () => {
  expect(() => parseScenario(TEXT)).toThrow(/timeline\[0\]\.script.*source/);
});

it('varies whole scripts, but not a file name without its source', async () => {
  const plan = async (vary: string) => planStudy(await inlineScripts(`${TEXT}vary: ${vary}`, read), options);
  const { variants } = await plan('[{ name: x, set: { timeline.0.script: { file: x.sh } } }]');
  expect(variants[0]!.plan.timeline[0]!.script).toMatchObject({ source: sourceOf('x.sh') });
  await expect(plan('{ timeline.0.script.file: [x.sh, y.sh] }')).rejects.toThrow('whole script');
});
