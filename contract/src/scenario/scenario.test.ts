/** Tests parsing and error messages for scenario files. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ClusterSpec } from '../cluster/cluster.ts';
import { Scenario, scenarioJsonSchema } from './checks.ts';
import { fileField, formatTime } from './file-form.ts';
import { scenarioIssues } from './issues.ts';
import { Duration, Rate, Size } from './quantities.ts';

const minimal = {
  name: 'minimal',
  content: [{ name: 'a.bin', bytes: '1 MiB' }],
  expect: { downloads: { within: '1m' } },
};

describe('quantities', () => {
  it.each([
    [Size, '64 MiB', 67_108_864],
    [Size, '64MiB', 67_108_864],
    [Size, '1.5 GB', 1_500_000_000],
    [Size, 16_384, 16_384],
    [Rate, '10 Mbit/s', 1_250_000],
    [Rate, '500 kB/s', 500_000],
    [Rate, '3 MiB/s', 3_145_728],
    [Rate, 1_250_000, 1_250_000],
    [Duration, '250ms', 250],
    [Duration, '1.5s', 1_500],
    [Duration, '2m', 120_000],
    [Duration, '1 h', 3_600_000],
    [Duration, 0, 0],
  ])('parses valid quantity %#', (schema, text, amount) => {
    expect(schema.parse(text)).toBe(amount);
  });

  it.each([
    [Size, '64 Mbit'],
    [Size, '64 megs'],
    [Size, '-1 MiB'],
    [Size, ''],
    [Size, -1],
    [Rate, '10 Mbps'],
    [Rate, '10 MiB'],
    [Duration, 30],
    [Duration, '30'],
    [Duration, '-1s'],
    [Duration, '1m30s'],
    [Duration, '1e3s'],
  ])('rejects invalid quantity %# and shows an example', (schema, text) => {
    const { error } = schema.safeParse(text);
    expect(error?.issues[0]?.message).toMatch(/^Write a (size|rate|time)/);
  });

  it('parses formatted times back to the same value', () => {
    fc.assert(
      fc.property(fc.nat(10_000_000), (ms) => {
        expect(Duration.parse(formatTime(ms))).toBe(ms);
      }),
    );
  });

  it.each([
    ['graceMs', 'grace'],
    ['upBytesPerSecond', 'up'],
    ['bytesPerSecond', 'rate'],
    ['bytes', 'bytes'],
    ['lossRate', 'lossRate'],
  ])('the field %s is named %s in files', (key, name) => {
    expect(fileField(key).name).toBe(name);
  });
});

describe('a scenario', () => {
  it('fills in all defaults', () => {
    expect(Scenario.parse(minimal)).toEqual({
      name: 'minimal',
      cluster: expect.objectContaining({
        graceMs: 6_000,
        heal: ['bootstrap', 'index', 'peer', 'program'],
      }),
      content: [{ name: 'a.bin', bytes: 1_048_576, seeders: 1, leeches: 'all' }],
      timeline: [],
      expect: { downloads: { withinMs: 60_000, share: 1 } },
      forMs: 0,
      limitMs: 600_000,
      sampleIntervalMs: 1_000,
    });
  });

  it('converts units in cluster, network, timeline and sim', () => {
    const plan = Scenario.parse({
      ...minimal,
      cluster: { grace: '4s', upload: '8 Mbit/s' },
      network: {
        latency: { min: '5ms', max: '40ms' },
        jitter: '1ms',
        links: { byRole: { peer: { up: '8 Mbit/s' } }, bySlot: { 'peer-1': { down: '1 MB/s' } } },
      },
      timeline: [
        {
          at: '3s',
          fault: { kind: 'partition', nodes: ['leader', { some: 2, of: 'peer' }], way: 'out', for: '5s' },
        },
        { at: '4s', fault: { kind: 'clock', nodes: 'peer-1', skew: '-90s', for: '5s' } },
        { at: '5s', fault: { kind: 'disk', nodes: 'peer', rate: '1 MB/s', delay: '10ms', for: '5s' } },
      ],
      sim: { boot: { min: '1s', max: '2s' }, launchFailureRate: 0.1 },
    });
    expect(plan.cluster).toMatchObject({ graceMs: 4_000, uploadBytesPerSecond: 1_000_000 });
    expect(plan.network).toEqual({
      latencyMs: { minMs: 5, maxMs: 40 },
      jitterMs: 1,
      links: {
        byRole: { peer: { upBytesPerSecond: 1e6 } },
        bySlot: { 'peer-1': { downBytesPerSecond: 1e6 } },
      },
    });
    expect(plan.timeline.map(({ fault }) => fault)).toEqual([
      { kind: 'partition', nodes: ['leader', { some: 2, of: 'peer' }], way: 'out', forMs: 5_000 },
      { kind: 'clock', nodes: 'peer-1', skewMs: -90_000, forMs: 5_000 },
      { kind: 'disk', nodes: 'peer', bytesPerSecond: 1e6, delayMs: 10, forMs: 5_000 },
    ]);
    expect(plan.sim).toEqual({ boot: { minMs: 1_000, maxMs: 2_000 }, launchFailureRate: 0.1 });
  });

  const metric = (fields: object) => ({ expect: { metrics: [fields] } });
  const fault = (fields: object) => ({ timeline: [{ at: '1s', fault: fields }] });

  it.each<[string, object, string, RegExp]>([
    ['an entry without a trigger', { timeline: [{ join: { count: 1 } }] }, 'timeline[0]', /trigger/],
    ['an endless entry', { timeline: [{ every: '1s', join: { count: 1 } }] }, 'timeline[0].every', /until/],
    [
      'a crash of the control API',
      fault({ kind: 'crash', nodes: 'control-api' }),
      'timeline[0].fault.nodes',
      /partition/,
    ],
    [
      'a percentile with both a window and a deadline',
      {
        cluster: { groups: { app: { command: 'app' } } },
        content: [],
        expect: { metrics: [{ metric: 'app.delayMs.p99', atMost: '1s', from: '5s', within: '5s' }] },
      },
      'expect.metrics[0].within',
      /^app.delayMs.p99 has one value for a window/,
    ],
    [
      'a window for a metric without single events',
      { measure: [{ metric: 'downloadMedian', from: '5s' }] },
      'measure[0].from',
      /Only messages and observations have windows/,
    ],
    [
      'an unknown percentile',
      metric({ metric: 'app.delayMs.p999', atMost: 1 }),
      'expect.metrics[0].metric',
      /^Write GROUP.NAME.* a percentile from \.p0 to \.p100/,
    ],
    ['a missing bound', metric({ metric: 'leaders' }), 'expect.metrics[0]', /bound is missing/],
    ['a wrong unit', metric({ metric: 'downloadP99', atMost: '1 MB' }), 'expect.metrics[0].atMost', /a time/],
    ['a share above 1', metric({ metric: 'progress', atMost: 90 }), 'expect.metrics[0].atMost', /90%/],
    [
      'a window for a run metric',
      metric({ metric: 'elections', atMost: 1, within: '1s' }),
      'expect.metrics[0].within',
      /whole run/,
    ],
    ['an unknown field', { clusters: {} }, 'clusters', /no field clusters here/],
    ['an API field name', { cluster: { graceMs: 4 } }, 'cluster.graceMs', /write grace, and add the unit/],
    ['a value too small', { cluster: { grace: '1ms' } }, 'cluster.grace', /^The minimum is 500ms\.$/],
    ['a value too big', { cluster: { peers: 10_001 } }, 'cluster.peers', /^The maximum is 10000\.$/],
    ['a missing field', { expect: { downloads: {} } }, 'expect.downloads.within', /is required/],
    ['no expectations', { expect: {} }, 'expect', /cannot fail/],
    ['only disabled expectations', { expect: { invariants: false } }, 'expect', /cannot fail/],
    [
      'expected healing without a fault',
      { expect: { healed: { within: '1s' } } },
      'expect.healed',
      /no fault/,
    ],
    ['expected downloads without content', { content: [] }, 'expect.downloads', /add content/],
    [
      'a bound without links',
      { expect: { lastFinisher: { timesBound: 2 } } },
      'expect.lastFinisher',
      /links/,
    ],
    ['a run longer than its limit', { for: '11m' }, 'for', /limit/],
    ['a time after the end', { timeline: [{ at: '11m', addContent: 'a.bin' }] }, 'timeline[0].at', /limit/],
    [
      'a file that is added twice',
      { timeline: ['1s', '2s'].map((at) => ({ at, addContent: 'a.bin' })) },
      'content[0].name',
      /more than once/,
    ],
    [
      'a reversed range',
      { network: { latency: { min: '2ms', max: '1ms' } } },
      'network.latency',
      /^Min must not exceed max\.$/,
    ],
    ['an invalid latency', { network: { latency: 'far' } }, 'network.latency', /Write a time/],
    [
      'more seeders than peers',
      { content: [{ ...minimal.content[0], seeders: 6 }] },
      'content[0].seeders',
      /5 peers/,
    ],
    [
      'a seed that does not exist at the start',
      { content: [{ ...minimal.content[0], seeders: ['peer-6'] }] },
      'content[0].seeders',
      /peer-6/,
    ],
    [
      'an unknown leech',
      { content: [{ ...minimal.content[0], leeches: ['peer-9'] }] },
      'content[0].leeches',
      /peer-9/,
    ],
    [
      'more seeders and leeches than peers',
      {
        content: [{ ...minimal.content[0], seeders: 2, leeches: 4 }],
        timeline: [{ at: '1s', join: { count: 1 } }],
      },
      'content[0].leeches',
      /^Only 3 peers are not seeders/,
    ],
    [
      'content without leeches',
      { content: [{ ...minimal.content[0], seeders: 5 }] },
      'content[0].leeches',
      /^No peer downloads this file/,
    ],
    [
      'a fault that outlasts the run',
      fault({ kind: 'pause', nodes: 'peer-1', for: '11m' }),
      'timeline[0].at',
      /limit/,
    ],
    [
      'duplicate content names',
      { content: [minimal.content[0], minimal.content[0]] },
      'content[1].name',
      /^Another file/,
    ],
    [
      'a path as a content name',
      { content: [{ name: '../x', bytes: 1 }] },
      'content[0].name',
      /^Use 1 to 100 letters/,
    ],
    [
      'a timeline entry with two actions',
      { timeline: [{ at: '1s', join: { count: 1 }, addContent: 'a.bin' }] },
      'timeline[0]',
      /one action/,
    ],
    ['a timeline entry without an action', { timeline: [{ at: '1s' }] }, 'timeline[0]', /one action/],
    ['unknown content', { timeline: [{ at: '1s', addContent: 'b' }] }, 'timeline[0].addContent', /named b/],
    ['an unknown fault', fault({ kind: 'flood', nodes: 'peer' }), 'timeline[0].fault.kind', /crash/],
    [
      'an unknown node',
      fault({ kind: 'crash', nodes: 'queen' }),
      'timeline[0].fault.nodes',
      /name a node such as peer-1, or use bootstrap/,
    ],
    [
      'a slot that does not exist',
      fault({ kind: 'crash', nodes: 'peer-6' }),
      'timeline[0].fault.nodes',
      /no peer-6/,
    ],
    [
      'an index slot in a cluster without index nodes',
      fault({ kind: 'crash', nodes: 'index-1' }),
      'timeline[0].fault.nodes',
      /no index-1/,
    ],
    [
      'selecting more nodes than exist',
      fault({ kind: 'crash', nodes: { some: 9, of: 'peer' } }),
      'timeline[0].fault.nodes',
      /only 5/,
    ],
    [
      'a fault that does nothing',
      fault({ kind: 'degrade', nodes: 'peer', for: '1s' }),
      'timeline[0].fault',
      /delay, lossRate/,
    ],
    [
      'a pause without a duration',
      fault({ kind: 'pause', nodes: 'peer' }),
      'timeline[0].fault.for',
      /is required/,
    ],
  ])('is rejected for %s', (_what, fields, field, sentence) => {
    const { error } = Scenario.safeParse({ ...minimal, ...fields });
    const issues = scenarioIssues(error!).map(({ path, message }) => ({ field: dotted(path), message }));
    expect(issues).toContainEqual({ field, message: expect.stringMatching(sentence) });
  });

  it('can select index nodes by slot, by role and at random', () => {
    const timeline = ['index-2', 'index', { some: 2, of: 'index' }].map((nodes) => ({
      at: '1s',
      fault: { kind: 'crash', nodes },
    }));
    expect(Scenario.safeParse({ ...minimal, cluster: { index: 2 }, timeline }).success).toBe(true);
  });

  it('accepts a clock that stays wrong', () => {
    const wrongClock = fault({ kind: 'clock', nodes: 'peer-1', skew: '1h' });
    expect(Scenario.safeParse({ ...minimal, ...wrongClock }).error).toBeUndefined();
  });

  it.each([
    ['2s', true],
    ['1s', false],
  ])('counts the peers that join before a file at %s', (at, isValid) => {
    const content = [{ ...minimal.content[0], leeches: 5 }];
    const timeline = [
      { at, addContent: 'a.bin' },
      { at: '1s', join: { count: 1 } },
    ];
    expect(Scenario.safeParse({ ...minimal, content, timeline }).success).toBe(isValid);
  });

  it('can select peers that are added later', () => {
    const timeline = [
      { at: '1s', join: { count: 1 } },
      { at: '2s', fault: { kind: 'crash', nodes: 'peer-6' } },
    ];
    expect(Scenario.safeParse({ ...minimal, timeline }).success).toBe(true);
  });

  it('validates arbitrary input without throwing', () => {
    fc.assert(
      fc.property(fc.object({ maxDepth: 4 }), (object) => {
        const { error } = Scenario.safeParse({ ...minimal, ...object });
        if (error !== undefined) expect(scenarioIssues(error).length).toBeGreaterThan(0);
      }),
    );
  });

  it('describes every field for the reference docs', () => {
    const missing: string[] = [];
    JSON.stringify([scenarioJsonSchema(), ClusterSpec.toJSONSchema()], (key, value) => {
      if (key === 'properties')
        missing.push(
          ...Object.keys(value).filter((name) => /^(Default|$)/.test(value[name].description ?? '')),
        );
      return value;
    });
    expect(missing).toEqual([]);
  });

  it('has a JSON Schema with the field names used in files', () => {
    const text = JSON.stringify(scenarioJsonSchema());
    for (const word of ['"grace"', '"within"', '|control-api', '"latency"', 'Mbit'])
      expect(text).toContain(word);
    expect(text).not.toMatch(/"\w+(Ms|BytesPerSecond)"/);
  });
});

function dotted(path: readonly (string | number)[]): string {
  return path
    .map((part, index) => (typeof part === 'number' ? `[${part}]` : `${index > 0 ? '.' : ''}${part}`))
    .join('');
}
