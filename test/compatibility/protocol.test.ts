/** Compares the messages, the specs and the defaults of this version with those of the real previous release. */
import { join } from 'node:path';
import * as current from '@skep/contract';
import { agentEndpoints } from '@skep/contract/api/agent-endpoints';
import { describe, expect, it, vi } from 'vitest';
import * as z from 'zod';
import { checkoutOf, PREVIOUS } from './releases.ts';
import { changesBetween, partsOf, pathOf } from './schema-parts.ts';

/** All copies of zod share one registry. The old schemas would take the ids there, and later tests could build no OpenAPI document. */
async function importOld(path: string) {
  const add = z.globalRegistry.add.bind(z.globalRegistry);
  const spy = vi
    .spyOn(z.globalRegistry, 'add')
    .mockImplementation((schema, { id: _, ...meta } = {}) => add(schema, meta));
  return import(join(checkoutOf(PREVIOUS), 'contract/src', path)).finally(() => spy.mockRestore());
}

function messageParts(endpoints: Record<string, current.Endpoint>, side: 'body' | 'response'): Set<string> {
  const parts = Object.entries(endpoints).flatMap(([name, { [side]: schema }]) =>
    typeof schema === 'object' ? [...partsOf(schema, name)] : [],
  );
  return new Set(parts);
}

const oldMessageParts = async (side: 'body' | 'response') =>
  messageParts((await importOld('api/agent-endpoints.ts')).agentEndpoints, side);

/** The parts that the table does not declare. Only an entry with a format beyond the previous release counts. */
async function undeclared(parts: readonly string[], root: string): Promise<string[]> {
  const { LATEST_FORMAT } = await importOld('index.ts');
  const declared = Object.entries(current.addedFields)
    .filter(([, { format }]) => format > LATEST_FORMAT)
    .map(([path]) => `${root}.${path}.`);
  return parts.filter((part) => !declared.some((start) => `${pathOf(part)}.`.startsWith(start)));
}

it('the comparison finds each kind of change, also deep inside a field', () => {
  const schemaWith = (shape: z.ZodRawShape) => partsOf(z.object({ nodes: z.array(z.object(shape)) }));
  const old = {
    step: z.enum(['join']),
    name: z.string().max(9),
    port: z.string(),
    gone: z.object({ x: z.int() }),
  };
  const changed = {
    step: z.enum(['join', 'leave']),
    name: z.string().max(5),
    port: z.union([z.string(), z.strictObject({ number: z.string().optional() })]),
    needed: z.object({ x: z.int() }),
  };
  expect(changesBetween(schemaWith(old), schemaWith(changed))).toEqual({
    added: [
      '.nodes.*.step can be leave',
      '.nodes.*.name has the maxLength 5',
      '.nodes.*.port has the type object',
      '.nodes.*.port is strict',
      '.nodes.*.port.number exists',
      '.nodes.*.needed exists',
      '.nodes.*.needed is required',
    ],
    removed: ['.nodes.*.name has the maxLength 9', '.nodes.*.gone exists', '.nodes.*.gone is required'],
  });
});

it('the control API ignores each unknown field of an agent', () => {
  expect([...messageParts(agentEndpoints, 'body')].filter((part) => part.endsWith('is strict'))).toEqual([]);
});

describe('compared with the previous release', { tags: ['slow'] }, () => {
  it('each change of an agent’s requests is listed here, with the reason why it is safe', async () => {
    const old = await oldMessageParts('body');
    expect(old).toContain('report.program.membership.record.step.phase can be leave');
    expect(changesBetween(old, messageParts(agentEndpoints, 'body'))).toEqual({
      added: [],
      // Only an agent of 0.1.0 has set this.
      removed: ['report.program.disk.emptyData.imageVolume exists'],
    });
  });

  it('each new part of a command is in `addedFields`, so an older agent never gets it', async () => {
    const old = await oldMessageParts('response');
    const command = 'report.commands.*(run-program)';
    expect(old).toContain(`${command}.membership.step.phase can be leave`);
    const { added, removed } = changesBetween(old, messageParts(agentEndpoints, 'response'));
    expect(await undeclared([...added, ...removed], command)).toEqual([]);
  });

  it('each new part of a spec is in `addedFields`, so it raises the format', async () => {
    const old = partsOf((await importOld('index.ts')).ClusterSpec);
    expect(old).toContain('.groups.*.members.withinMs has the minimum 2000');
    const { added, removed } = changesBetween(old, partsOf(current.ClusterSpec));
    expect(await undeclared([...added, ...removed], '.groups.*')).toEqual([]);
  });

  it('an agent has all abilities for which that control API asks', async () => {
    const { currentAgent }: typeof current = await importOld('index.ts');
    expect(current.currentAgent).toMatchObject({
      protocol: currentAgent.protocol,
      abilities: expect.arrayContaining(currentAgent.abilities),
    });
  });

  it('each old form of a field is stored as before, and gives its nodes the same settings', async () => {
    const old: typeof current = await importOld('index.ts');
    const groups = {
      plain: { command: 'db', ready: { tcp: 1 } },
      web: { image: 'web', secrets: { key: 'key.pem' }, volumes: ['/var/web'], ready: { http: ':80/up' } },
      job: {
        command: ['job', 1],
        env: { PORT: 80, MODE: 'a' },
        disk: '2Gi',
        ready: { log: 'up', withinMs: 9_000 },
      },
      db: {
        command: 'db',
        ready: { command: ['ask'] },
        preStop: 'drain',
        leader: 'leads',
        members: { join: 'add', leave: ['remove'], withinMs: 5_000 },
        scrape: ':2379/metrics',
        metrics: { up: 'up' },
        maxUnavailable: '50%',
      },
    };
    const resolvedBy = (contract: typeof current) => {
      const { ClusterSpec, resolveGroups, runnerSettingsOf, rulesOf, runnerAbilities } = contract;
      const spec = ClusterSpec.parse({ name: 'lab', bootstrap: 3, peers: 1, groups });
      // Only a new cluster gets `overlaysStartFolder`, so that changes no node that runs already.
      const settings = Object.values(runnerAbilities).map((runner) =>
        runnerSettingsOf(spec, rulesOf({}), { ...runner, overlaysStartFolder: undefined }),
      );
      const nodes = [...resolveGroups(spec).values()].map(({ template, policy }) => ({ template, policy }));
      return { spec, nodes, settings, format: contract.raisedFormat(spec)?.format };
    };
    expect(resolvedBy(current)).toEqual(resolvedBy(old));
  });
});
