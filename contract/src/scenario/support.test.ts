import { expect, it } from 'vitest';
import * as z from 'zod';
import {
  ClusterSpec,
  clusterRefusal,
  Fault,
  faultRefusal,
  runnerAbilities,
  runnerLimits,
  Scenario,
  scenarioIssues,
  supportTable,
} from '../index.ts';
import { ScenarioForm } from './scenario.ts';

type Schema = z.core.JSONSchema.JSONSchema;

/** The paths of all fields. A node selector counts as one value. */
function fieldsOf(type: z.ZodType, start: string): string[] {
  const root = z.toJSONSchema(type, { io: 'input' });
  const walk = (schema: unknown, path: string): string[] => {
    if (typeof schema !== 'object') return [];
    const { $ref, anyOf = [], oneOf = [], items, additionalProperties, properties = {} } = schema as Schema;
    if (['some', 'highest', 'lowest'].some((key) => key in properties)) return [];
    const forms = [
      $ref && root.$defs![$ref.split('/').at(-1)!],
      ...anyOf,
      ...oneOf,
      items,
      additionalProperties,
    ];
    return [
      ...forms.flatMap((form) => walk(form, path)),
      ...Object.entries(properties).flatMap(([name, each]) => [
        `${path}.${name}`,
        ...walk(each, `${path}.${name}`),
      ]),
    ];
  };
  return walk(root, start);
}

it('has an entry for every field of a scenario, a cluster spec and a fault, and for nothing else', () => {
  const fields = [
    // The first run of a hunt has all its actions in the timeline, so the rows of the timeline judge them.
    ...fieldsOf(ScenarioForm, '').filter((path) => !path.startsWith('.hunt.actions.')),
    ...fieldsOf(ClusterSpec.omit({ network: true }), '.cluster'),
    ...fieldsOf(Fault, '.timeline.fault'),
  ];
  const entries = supportTable.flatMap(([object, names]) =>
    names.split(' ').map((name) => `${object && `.${object}`}.${name}`),
  );
  expect(new Set(entries)).toEqual(new Set(fields));
});

const app = { groups: { app: { command: 'app' } } };
const at = (action: object) => ({ timeline: [{ at: '1s', ...action }] });
const powerCut = at({ fault: { kind: 'crash', nodes: 'peer-1', power: true } });
const placement = { zones: ['a'] };

it.each([
  [{ ...app, upload: '1 MiB/s' }, {}, 'process', 'cluster.upload'],
  [{ ...app, peers: 3, download: '1 MiB/s' }, {}, 'process', 'cluster.download'],
  [{ ...app, seedFor: '0s' }, {}, 'process', 'cluster.seedFor'],
  [{ ...app, reputation: 'own' }, {}, 'process', 'cluster.reputation'],
  [{ ...app, lease: '9s' }, {}, 'process', 'cluster.lease'],
  [{ ...app, watchdog: '9s' }, {}, 'process', 'cluster.watchdog'],
  [{ ...app, index: 1 }, {}, 'process', 'cluster.index'],
  [
    app,
    { network: { links: { byRole: { bootstrap: { up: '1 Mbit/s' } } } } },
    'docker',
    'network.links.byRole',
  ],
  [app, at({ churn: { for: '5s', arriveEvery: '1s', seedFor: '1s' } }), 'docker', 'timeline.0.churn.seedFor'],
  [app, at({ churn: { group: 'app', for: '5s', stay: '1s', returnAfter: '1s' } }), 'docker', undefined],
  [app, at({ churn: { group: 'ap', for: '5s', arriveEvery: '1s' } }), 'docker', 'timeline.0.churn.group'],
  [app, at({ churn: { group: 'app', for: '5s', returnAfter: '1s' } }), 'docker', 'timeline.0.churn'],
  [app, at({ churn: { group: 'app', for: '5s', stay: '1s' } }), 'docker', 'timeline.0.churn'],
  [
    app,
    at({ churn: { for: '5s', stay: '1s', returnAfter: '1s' } }),
    'docker',
    'timeline.0.churn.returnAfter',
  ],
  [{ ...app, upload: '0 B/s', lease: '5s', index: 0, grace: '1s' }, { sim: {} }, 'process', undefined],
  [{ ...app, bootstrap: 1, lease: '9s' }, {}, 'process', undefined],
  [{ ...app, peers: 3, seedFor: '1s', index: 1 }, {}, 'process', undefined],
  [app, at({ fault: { kind: 'partition', nodes: 'app', for: '1s' } }), 'aws', undefined],
  [app, { network: { links: { byGroup: { ap: { up: '1 Mbit/s' } } } } }, 'docker', 'network.links.byGroup'],
  [app, { network: { links: { byGroup: { app: { up: '1 Mbit/s' } } } } }, 'docker', undefined],
  [
    { groups: { far: { region: 'sa-east-1' } } },
    { network: { latency: '5ms' } },
    'sim',
    'cluster.groups.far.region',
  ],
  [
    { groups: { far: { region: 'sa-east-1' } } },
    { network: { latency: { regions: ['us-east-1'] } } },
    'sim',
    undefined,
  ],
  [{}, { network: { topology: 'line' } }, 'process', 'network.topology'],
  [app, { network: { topology: 'line' } }, 'aws', undefined],
  [app, { network: { topology: { random: 2, groups: ['ap'] } } }, 'docker', 'network.topology'],
  [app, { network: { topology: { random: 2, shape: 'line' } } }, 'docker', 'network.topology'],
  [app, { network: { topology: { edges: [['app-1', 'app-2']] } } }, 'docker', 'network.topology'],
  [app, { network: { topology: 'ring' }, ...at({ join: { group: 'app' } }) }, 'docker', 'timeline.0.join'],
  [app, { network: { topology: { random: 2 } }, ...at({ join: { group: 'app' } }) }, 'docker', undefined],
  [{}, powerCut, 'docker', 'timeline.0.fault.power'],
  [{}, powerCut, 'sim', undefined],
  [{}, powerCut, 'process', 'timeline.0.fault.power'],
  [app, at({ fault: { kind: 'crash', nodes: 'app', power: true } }), 'process', undefined],
  [app, at({ fault: { kind: 'crash', nodes: 'app', power: true } }), 'docker', 'timeline.0.fault.power'],
  [app, at({ fault: { kind: 'move', nodes: 'app' } }), 'process', undefined],
  [app, at({ fault: { kind: 'move', nodes: 'app' } }), 'docker', 'timeline.0.fault.kind'],
  [{ groups: { app: { command: 'app', user: 'nobody' } } }, {}, 'docker', 'cluster.groups.app.user'],
  [{ groups: { app: { image: 'app', user: 'nobody' } } }, {}, 'docker', undefined],
  [{ placement }, {}, 'kubernetes', 'cluster.placement'],
  [{ placement }, {}, 'aws', undefined],
  [{ placement: { zones: 3 } }, {}, 'docker', undefined],
  [{ placement: { zones: 3, instanceTypes: ['t3.small'] } }, {}, 'docker', 'cluster.placement'],
])('judges %j with %j on %s: refuses %s', (cluster, rest, runner, field) => {
  const file = {
    name: 'bees',
    for: '5s',
    expect: { invariants: true },
    cluster: cluster,
  };
  const { data, error } = Scenario.safeParse({ ...file, ...rest });
  const issues = error ? scenarioIssues(error) : runnerLimits(data, runner);
  expect(issues.map(({ path }) => path.join('.'))).toEqual(field ? [field] : []);
});

it('refuses a power cut without root, and in a cluster without disks for it', () => {
  const spec = ClusterSpec.parse({ name: 'bees', ...app });
  const cut = { kind: 'crash', nodes: 'app', power: true } as const;
  expect(faultRefusal(cut, spec, runnerAbilities.process)).toContain('`powerCuts: true`');
  const withoutRoot = { ...runnerAbilities.process, rootProblem: () => 'Run Skep as root.' };
  expect(faultRefusal(cut, { ...spec, powerCuts: true }, withoutRoot)).toContain('Run Skep as root.');
});

it('lets the disk of a program only be full, and only where it has its own', () => {
  const spec = ClusterSpec.parse({ name: 'bees', ...app, powerCuts: true });
  const full = { kind: 'disk', nodes: 'app', forMs: 1_000, full: true } as const;
  const { process, docker } = runnerAbilities;
  expect(faultRefusal(full, spec, process)).toBeUndefined();
  expect(faultRefusal({ ...full, delayMs: 5 }, spec, process)).toContain('can only be full');
  expect(faultRefusal(full, { ...spec, powerCuts: false }, process)).toContain('`powerCuts: true`');
  expect(faultRefusal(full, spec, docker)).toContain('Use the process runner.');
});

it('applies the same rules to the clusters and faults of the API', () => {
  const spec = ClusterSpec.parse({ name: 'bees', restart: 'on-failure' });
  expect(clusterRefusal(spec, runnerAbilities.docker)).toBeUndefined();
  expect(clusterRefusal({ ...spec, placement }, runnerAbilities.docker)).toMatch(/^placement: .* aws runner/);
  expect(clusterRefusal({ ...spec, restart: 'never' }, runnerAbilities.docker)).toContain('Only programs');
  const crash = (power: boolean) =>
    faultRefusal({ kind: 'crash', nodes: ['peer-1'], power }, spec, runnerAbilities.aws);
  expect([crash(true), crash(false)]).toEqual([expect.stringContaining('sim runner'), undefined]);
});

it.each([
  ['up{code=500}', 'in quotes'],
  ['up{a="1" b="2"}', 'in quotes'],
  ['up{a=="1"}', 'in quotes'],
  ['up{__name__="up"}', 'in quotes'],
  ['up{a=~"\\d"}', 'write two'],
  ['up{a=~"a)|(b"}', 'regular expression'],
  ['up{a=~"[[:alpha:]]"}', 'regular expression'],
  ['rate(up[1m])', 'one series'],
  ['up{a="1"} + up{a="2"}', 'in quotes'],
])('refuses the selector %s', (up, advice) => {
  const groups = { app: { command: 'app', scrape: ':80/', metrics: { up } } };
  expect(ClusterSpec.safeParse({ name: 'bees', groups }).error?.issues[0]?.message).toContain(advice);
});

it('refuses a link for a node that the scenario never has', () => {
  const network = { links: { default: { up: '1 MB/s' }, bySlot: { 'peer-9': { up: '1 kB/s' } } } };
  const { error } = Scenario.safeParse({
    name: 'links',
    cluster: { peers: 2 },
    network,
    expect: { invariants: true },
  });
  expect(error?.issues).toMatchObject([{ path: ['network', 'links', 'bySlot', 'peer-9'] }]);
});
