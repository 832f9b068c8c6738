/** Compares the messages and the defaults of this version with those of the real 0cddb55c. */
import { join } from 'node:path';
import * as current from '@skep/contract';
import { agentEndpoints } from '@skep/contract/api/agent-endpoints';
import { expect, it } from 'vitest';
import * as z from 'zod';
import { checkoutOf, FORMAT_2 } from './releases.ts';

const importOld = (path: string) => import(join(checkoutOf(FORMAT_2), 'contract/src', path));

/** Lists each field, each fixed value and each strict object of a JSON Schema. */
function partsOf(schema: z.ZodType): string[] {
  const whole = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  function walk(given: z.core.JSONSchema._JSONSchema | undefined, path: string): string[] {
    if (typeof given !== 'object') return [];
    if (given.$ref) return walk(whole.$defs![given.$ref.split('/').at(-1)!], path);
    const { properties = {}, anyOf = [], oneOf = [], allOf = [], additionalProperties, items } = given;
    const at = path + (Object(properties.kind).const ? `(${Object(properties.kind).const})` : '');
    return [
      ...(given.enum ?? [given.const ?? []].flat()).map((value) => `${at}=${value}`),
      ...(additionalProperties === false ? [`${at} is strict`] : []),
      ...Object.entries(properties).flatMap(([name, field]) => [
        `${at}.${name}`,
        ...walk(field, `${at}.${name}`),
      ]),
      ...[...anyOf, ...oneOf, ...allOf, additionalProperties, items].flat().flatMap((each) => walk(each, at)),
    ];
  }
  return walk(whole, '');
}

function messageParts(endpoints: Record<string, current.Endpoint>, side: 'body' | 'response'): Set<string> {
  const parts = Object.entries(endpoints).flatMap(([name, { [side]: schema }]) =>
    typeof schema === 'object' ? partsOf(schema).map((part) => name + part) : [],
  );
  return new Set(parts);
}

/** The new parts, without those inside a new field. */
function addedParts(parts: Iterable<string>, old: ReadonlySet<string>): Set<string> {
  const added = [...parts].filter((part) => !old.has(part));
  const isInside = (part: string, field: string) =>
    ['.', '=', ' is strict'].some((mark) => part.startsWith(field + mark));
  return new Set(added.filter((part) => !added.some((field) => isInside(part, field))));
}

it('an agent sends nothing that the old control API would reject', { tags: ['slow'] }, async () => {
  const old = messageParts((await importOld('api/agent-endpoints.ts')).agentEndpoints, 'body');
  expect(old).toContain('report.program.state=ready');
  // It ignores a new field, but would reject a new value of a field that it knows.
  expect(old).not.toContain('report.program is strict');
  expect(addedParts(messageParts(agentEndpoints, 'body'), old)).toEqual(
    new Set(
      ['imageDigest', 'membership', 'leader', 'overdue', 'scriptNames', 'lacksCpuTime'].map(
        (name) => `report.program.${name}`,
      ),
    ),
  );
});

it('the control API ignores each unknown field of an agent', () => {
  expect([...messageParts(agentEndpoints, 'body')].filter((part) => part.endsWith('is strict'))).toEqual([]);
});

it('each new part of a command is in the table, so an old agent never gets it', {
  tags: ['slow'],
}, async () => {
  const old = messageParts((await importOld('api/agent-endpoints.ts')).agentEndpoints, 'response');
  // `volumes` and `serviceAccount` belong to the launch of a machine.
  const commandFieldsOf: Record<string, string[]> = {
    members: ['membership', 'memberRun', 'isLeaving'],
    volumes: [],
    serviceAccount: [],
  };
  const withheld = Object.keys(current.addedFields)
    .flatMap((name) => commandFieldsOf[name] ?? name)
    .map((name) => `report.commands(run-program).${name}`);
  expect(addedParts(messageParts(agentEndpoints, 'response'), old)).toEqual(
    new Set([
      'health.build',
      // An old agent never calls this endpoint.
      ...Object.keys(current.RoleCredentials.shape).map((name) => `getRoleCredentials.${name}`),
      // An old agent ignores this, and keeps the PATH that it has always had.
      'report.commands(run-program).searchPath',
      ...withheld,
    ]),
  );
});

it('each new field of a spec is in the table, so it raises the format', { tags: ['slow'] }, async () => {
  const old = new Set(partsOf((await importOld('index.ts')).ClusterSpec));
  expect(addedParts(partsOf(current.ClusterSpec), old)).toEqual(
    new Set(Object.keys(current.addedFields).map((name) => `.groups.${name}`)),
  );
});

it('no new default changes a spec, its nodes or its stored settings', { tags: ['slow'] }, async () => {
  const old: typeof current = await importOld('index.ts');
  const groups = {
    db: { command: 'db', ready: { tcp: 1 } },
    web: { image: 'web', secrets: { key: 'key.pem' } },
  };
  const resolvedBy = ({
    ClusterSpec,
    resolveGroups,
    runnerSettingsOf,
    rulesOf,
    runnerAbilities,
  }: typeof current) => {
    const spec = ClusterSpec.parse({ name: 'lab', bootstrap: 3, peers: 1, groups });
    const settings = Object.values(runnerAbilities).map((runner) =>
      runnerSettingsOf(spec, rulesOf({}), runner),
    );
    return { spec, groups: resolveGroups(spec), settings };
  };
  expect(resolvedBy(current)).toEqual(resolvedBy(old));
});
