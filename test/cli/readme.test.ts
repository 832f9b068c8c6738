import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { planStudy } from '@skep/experiments';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
const readme = read('README.md');

it("each variant of the tutorial's ten-line scenario passes", { timeout: 240_000 }, async () => {
  const scenario = /```yaml\n(name: cut\n.+?)\n```/s.exec(read('docs/tutorial.md'))![1]!;
  expect(scenario.split('\n')).toHaveLength(10);
  const folder = mkdtempSync(join(tmpdir(), 'skep-readme-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'cut.yaml');
  writeFileSync(file, scenario);
  const { code, stdout, stderr } = await runCli(['run', file, '--repeats', '1', '--out', folder], folder);
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain('All 3 runs passed');
});

it.each(
  [...readme.matchAll(/```yaml\n(name: (?!store\n)(.+?)\n.+?)```/gs)].map(([, text, name]) => [name!, text!]),
)("the README's scenario %s is valid as printed", (_name, text) => {
  expect(planStudy(text, { seed: '1', runner: 'process', version: '' }).runs).not.toEqual([]);
});

it("the README's hunt is the whole example that it runs", () => {
  const shown = /```yaml\n(name: redis.+?)```/s.exec(readme)![1]!;
  expect(parse(shown)).toEqual(parse(read('examples/redis-sentinel/hunt.yaml')));
});

it("the README's etcd is that of the guide, which test/aws/cdk-project.test.ts deploys", () => {
  const linesOf = (text: string) => text.split('\n').map((line) => line.trim());
  const shown = /```ts\n(.+?)```/s.exec(readme)![1]!;
  const guide = read('docs/how-to/use-the-cdk.md');
  expect(linesOf(guide)).toEqual(expect.arrayContaining(linesOf(shown)));
  const specIn = (text: string) => parse(/```yaml\n(name: store\n.+?)```/s.exec(text)![1]!);
  const shortened = (value: unknown): unknown => {
    if (typeof value === 'object')
      return Object.fromEntries(Object.entries(value!).map(([key, each]) => [key, shortened(each)]));
    const isCut = typeof value === 'string' && value.includes('…');
    return isCut ? expect.stringContaining(value.replaceAll('…', '').trim()) : value;
  };
  expect(specIn(guide)).toEqual(shortened(specIn(readme)));
  expect(specIn(guide)).toEqual(parse(read('examples/members/store.yaml')));
});

it("the guide's swarm is valid as printed, and is a part of the example that it runs", () => {
  const shown = /```yaml\n(name: gossipsub.+?)```/s.exec(read('docs/how-to/measure-a-swarm.md'))![1]!;
  expect(planStudy(shown, { seed: '1', runner: 'process', version: '' }).runs).not.toEqual([]);
  expect(parse(read('examples/gossipsub/scenario.yaml'))).toMatchObject(parse(shown));
});
