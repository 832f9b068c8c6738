import { expect, it } from 'vitest';
import { planStudy } from './plan.ts';
import { secretsOfPlan } from './plan-secrets.ts';

function valuesOf(env: object, fields: object = {}) {
  const cluster = { groups: { app: { count: 1, command: 'app', env } } };
  const scenario = {
    name: 'app',
    cluster,
    for: '1s',
    expect: { metrics: [{ metric: 'app.up', atLeast: 1 }] },
    ...fields,
  };
  const [variant] = planStudy(JSON.stringify(scenario), {
    seed: '1',
    runner: 'process',
    version: '1',
  }).variants;
  return secretsOfPlan(variant!.plan, variant!.name);
}

it.each([
  [{ URL: 'db://me:a.b(c)@db' }, 'open db://me:a.b(c)@db failed', 'open [env URL] failed'],
  [{ URL: 'db://me:plum@$SKEP_ADDRESS/a' }, 'open db://me:plum@10.0.0.2/a', 'open [env URL]10.0.0.2/a'],
  [{ DB_PASSWORD: 'plum' }, 'wrong: plum', 'wrong: [env DB_PASSWORD]'],
  [{ PIN: 4711 }, 'wrong: 4711', 'wrong: [env PIN]'],
  [{ PASSWORD: 'PASSWORD' }, 'PASSWORD', '[env PASSWORD]'],
  [{ PEM: 'first line\nsecond line' }, 'db-1 | second line', 'db-1 | [env PEM]'],
  [{ A: 'say "plum" now' }, '{"a":"say \\"plum\\" now"}', '{"a":"[env A]"}'],
  [{ A: 'pl"u\\m-ä711' }, '"pl\\"u\\\\m-\\u00e4711"', '"[env A]"'],
  [{ A: 'pl"u\\m-ä711' }, `'pl"u\\\\m-ä711'`, "'[env A]'"],
  [{ A: 'plum/47@11' }, 'db://me:plum%2F47%4011@db', 'db://me:[env A]@db'],
  [{ A: 'plum-4711' }, 'login plum-4… failed', 'login [env A]… failed'],
  [{ A: 'plum-4711', B: 'plum-4711-pear' }, 'plum-4711-pear', '[env B]'],
  [{ MODE: 'fast', KEYS: 1000, BYTES: 100_000_000 }, 'fast: 1000 of 100000000', 'fast: 1000 of 100000000'],
])('hides %j in %j', (env, text, hidden) => {
  const values = valuesOf(env);
  expect([values.hide(text), values.hide(hidden)]).toEqual([hidden, hidden]);
});

it('hides the values of an update and of a named step, but not a value that names the variant', () => {
  const values = valuesOf(
    { A: 'value-of-old' },
    {
      update: { groups: { app: { env: { A: 'value-of-new' } } } },
      vary: {
        'cluster.groups.app.env.MODE': ['gossipsub'],
        login: { first: { 'cluster.groups.app.env.B': 'value-of-step' } },
      },
    },
  );
  expect(values.hide('value-of-old value-of-new value-of-step gossipsub')).toBe(
    '[env A] [env A 2] [env B] gossipsub',
  );
});

it('changes only the fields that quote a program', () => {
  const event = {
    kind: 'partition',
    data: { kind: 'partition', message: 'a partition' },
    metrics: { mode: 'partition' },
  };
  expect(valuesOf({ MODE: 'partition' }).hideIn(event)).toEqual({
    kind: 'partition',
    data: { kind: 'partition', message: 'a [env MODE]' },
    metrics: { mode: '[env MODE]' },
  });
});
