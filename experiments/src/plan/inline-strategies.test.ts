import { expect, it } from 'vitest';
import { inlineStrategies } from './inline-strategies.ts';
import { parseScenario, planStudy } from './plan.ts';

const sourceOf = (file: string) => `  // ${file}\n\tconst text = "é: #";\n\n`;
const read = async (file: string) => sourceOf(file);
const TEXT = `name: mine
expect: { invariants: true }
cluster:
  groups:
    mine: { strategy: ./a.ts }`;

it('puts the strategies of all variants into the text that each bundle keeps', async () => {
  const vary = { 'cluster.groups.mine.strategy': [null, 'b.ts'] };
  const text = await inlineStrategies(TEXT, read, vary);
  expect(text.startsWith(TEXT)).toBe(true);
  expect(await inlineStrategies(text, () => Promise.reject(new Error('gone')), vary)).toBe(text);
  const { variants } = planStudy(text, { seed: '1', runner: 'sim', version: '', vary });
  expect(variants[1]!.name).toBe('strategy=b.ts');
  expect(parseScenario(variants[1]!.scenario).sources).toEqual({
    './a.ts': sourceOf('./a.ts'),
    'b.ts': sourceOf('b.ts'),
  });
});

it.each([
  JSON.stringify({
    name: 'mine',
    expect: { invariants: true },
    cluster: { groups: { mine: { strategy: './a.ts' } } },
  }),
  `${TEXT}\nsources: { b.ts: given }`,
])('adds the source to %j', async (text) => {
  expect(parseScenario(await inlineStrategies(text, read)).sources?.['./a.ts']).toBe(sourceOf('./a.ts'));
});

it('names the line of an unreadable strategy', async () => {
  await expect(inlineStrategies(TEXT, () => Promise.reject(new Error('gone')))).rejects.toMatchObject({
    mistakes: [{ line: 5 }],
  });
});
