import { describe, expect, it } from 'vitest';
import { commandOf, parseScenario, planOfManifest, planStudy, type StudyOptions } from './plan.ts';

const BASE = `name: small
cluster: { peers: 4 }
content: [{ name: a, bytes: 1 MiB }]
expect: { downloads: { within: 1m } }
`;
const plan = (more: string, options: Partial<StudyOptions> = {}) =>
  planStudy(BASE + more, { seed: '1', runner: 'sim', version: '1', ...options });
const names = (...args: Parameters<typeof plan>) => plan(...args).variants.map(({ name }) => name);

describe('variants', () => {
  it('a plain scenario is one run with the exact text', () => {
    expect(plan('# note').runs).toMatchObject([{ seed: '1', variant: { scenario: `${BASE}# note` } }]);
  });

  it('a map gives all combinations, and each has a scenario that runs alone', () => {
    const { variants } = plan('repeats: 2\nvary: { content.0.seeders: [1, 2], cluster.grace: [2s, 3s] }');
    expect(variants.map(({ name, plan }) => [name, plan.content[0]!.seeders, plan.cluster.graceMs])).toEqual([
      ['seeders=1,grace=2s', 1, 2_000],
      ['seeders=1,grace=3s', 1, 3_000],
      ['seeders=2,grace=2s', 2, 2_000],
      ['seeders=2,grace=3s', 2, 3_000],
    ]);
    for (const { plan, scenario } of variants) {
      expect(parseScenario(scenario)).toEqual({ ...plan, vary: undefined, repeats: undefined });
    }
  });

  it('byRunner applies only on its runner, and a variant overrides it', () => {
    const text = 'byRunner: { aws: { limit: 20m } }\nvary: [{ name: a }, { name: b, set: { limit: 1m } }]';
    const variants = (runner: string) => plan(text, { runner }).variants;
    expect(variants('sim').map(({ plan }) => plan.limitMs)).toEqual([600_000, 60_000]);
    expect(variants('aws').map(({ plan }) => plan.limitMs)).toEqual([1_200_000, 60_000]);
    const alone = planStudy(variants('aws')[1]!.scenario, { seed: '1', runner: 'aws', version: '1' });
    expect(alone.variants[0]!.plan.limitMs).toBe(60_000);
    expect(() => plan('byRunner: { aws: { limit: 5 } }', { runner: 'aws' })).toThrow(/limit/);
  });

  it('named steps keep the order of the file, even if their names are numbers', () => {
    expect(names('vary: { size: { 9: { cluster.peers: 9 }, 4: {} } }')).toEqual(['size=9', 'size=4']);
  });

  it('an added parameter replaces its namesake, and multiplies a list', () => {
    const vary = { 'cluster.peers': [7] };
    expect(names('vary: { cluster.peers: [5, 6] }', { vary })).toEqual(['peers=7']);
    const study = plan('vary: [{ name: a }, { set: { limit: 2m } }]', { vary });
    expect(study.variants.map(({ name }) => name)).toEqual(['a,peers=7', 'limit=2m,peers=7']);
    expect(planOfManifest(study.manifest)).toEqual(study);
  });

  it('accepts merge keys, and an alias for each of many slots', () => {
    const slots = Array.from({ length: 300 }, (_, index) => `peer-${index + 2}: *slow`);
    const text = `name: habits
cluster: { peers: 301 }
network: { lossRate: 1%, links: { bySlot: { peer-1: &slow { up: 8 kbit/s }, ${slots.join(', ')} } } }
timeline:
  - { at: 1s, fault: &cut { kind: partition, nodes: peer-1, for: 2s } }
  - { at: 5s, fault: { <<: *cut, nodes: peer-2 } }
expect: { invariants: true }`;
    const { network, timeline } = planStudy(text, { seed: '1', runner: 'sim', version: '1' }).variants[0]!
      .plan;
    expect(network).toMatchObject({
      lossRate: 0.01,
      links: { bySlot: { 'peer-301': { upBytesPerSecond: 1_000 } } },
    });
    expect(timeline[1]!.fault).toEqual({ kind: 'partition', nodes: 'peer-2', way: 'both', forMs: 2_000 });
  });

  it('setting a field leaves its YAML aliases alone, and null removes a field', () => {
    const { variants } = plan(`timeline: [&e { at: 1s, join: { count: 1 } }, *e]
network: {}
vary: { timeline.0.at: [5s], network: [null] }`);
    expect(variants[0]!.plan.timeline.map(({ atMs }) => atMs)).toEqual([5_000, 1_000]);
    expect(variants[0]!.plan.network).toBeUndefined();
  });

  it('more repeats only add runs, and large seeds keep all digits', () => {
    const runs = (repeats: number) =>
      plan('vary: { limit: [2m, 3m] }', { repeats, seed: '18446744073709551615' }).runs;
    expect(runs(3).slice(0, 4)).toEqual(runs(2));
    expect(runs(2).map(({ seed }) => seed.slice(-4))).toEqual(['1615', '1615', '1616', '1616']);
  });
});

describe('mistakes', () => {
  it.each([
    ['limit: [', /^scenario:5: /],
    ['name: again', /^scenario:5: .*unique/],
    ['seeds: 3', /^scenario:5: seeds: .*seeders.*repeats/],
    ['repeats: 0\nlimt: 1m', /^scenario:5: repeats: .*\nscenario:6: limt: /],
    [
      'timeline:\n- at: 1s\n  fault: { kind: crash,\n   nodes: peer-7 }',
      /:8: timeline\[0\]\.fault\.nodes: There is no peer-7/,
    ],
    [`a: &a [x]\nb: &b [${'*a, '.repeat(900)}*a]\nc: [${'*b, '.repeat(900)}*b]`, /alias/],
    ['vary: &v { limit: [*v] }', /alias/],
    [
      'vary:\n  cluster.grace:\n  - 2s\n  - 1ms',
      /^scenario:8: cluster\.grace: .*500ms\. \(variant grace=1ms\)$/,
    ],
    ['vary: { cluster.peers: [4, 1] }', /^scenario:3: content\[0\]\.leeches: .*\(variant peers=1\)$/],
    ['vary: { clustr.peers: [4, 5] }', /^scenario:5: clustr: There is no field clustr here\.$/],
    ['vary: { content.1.seeders: [1] }', /:5: .*content has no entry 1/],
    ['vary: { __proto__.limit: [2m] }', /:5: /],
    ['vary: { name: [ab, cd] }', /share this field/],
    ['vary: { limit: 2m }', /:5: vary.limit: .*list of values/],
    ['vary: { limit: [] }', /:5: vary.limit: /],
    ['vary: { limit: [2m, 2m] }', /Two variants are named limit=2m/],
    ['vary: { limit: [2m], x: { a: { limit: 3m } } }', /Two parameters set limit/],
    [`vary: { ${[...'abcdefghijklmnopqrst'].map((key) => `${key}: [1, 2, 3]`)} }`, /maximum is 1000/],
  ])('%j', (text, message) => {
    expect(() => plan(text)).toThrow(message);
  });

  it.each(['', '- a', '3'])('%j is not a scenario', (text) => {
    expect(() => parseScenario(text)).toThrow(expect.objectContaining({ name: 'ScenarioError' }));
  });
});

it("a report's command does not fall back to the default namespace of Kubernetes", () => {
  const { manifest } = plan('', { runner: 'kubernetes' });
  expect(commandOf(manifest)).toContain('--context CONTEXT --namespace NAMESPACE');
});
