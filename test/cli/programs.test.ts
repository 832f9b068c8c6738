/** Programs as users run them, on real processes. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { describeProgramLife } from './program-life.ts';
import { describeTopology } from './program-topology.ts';

// The runs mostly wait, so they overlap.
vi.setConfig({ testTimeout: 120_000, maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-programs-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);

async function run(name: string, app: object, fields: object = {}, runner = 'process') {
  const cluster = { reportInterval: '200ms', groups: { app } };
  writeFileSync(at(`${name}.yaml`), JSON.stringify({ name, cluster, for: '1s', limit: '50s', ...fields }));
  const ran = await runCli(['run', at(`${name}.yaml`), '--runner', runner, '--out', at(name)], at('state'));
  const read = (file: string) => readFileSync(globSync(at(`${name}/**/${file}`))[0]!, 'utf8');
  return { ...ran, said: ran.stdout + ran.stderr, read };
}

describeTopology('processes', {
  run: (args) => runCli([...args, '--runner', 'process'], at('state')),
  canMove: true,
});
describeProgramLife('commands on processes', {
  run: (args) => runCli([...args, '--runner', 'process'], at('state')),
});

it.concurrent('gives each node its identity, and selects, restarts and judges nodes by their own metrics', async () => {
  writeFileSync(
    at('app.mjs'),
    `import { readFileSync } from 'node:fs';
    const { SKEP_INDEX, SKEP_INCARNATION, SKEP_NODES, SKEP_SEED, SKEP_SLOT, WHERE } = process.env;
    console.log('I am', SKEP_SLOT, 'at', WHERE, 'with seed', SKEP_SEED);
    setInterval(() => {
      const nodes = JSON.parse(readFileSync(SKEP_NODES, 'utf8')).length;
      const rank = Number(SKEP_INDEX === '1');
      console.log(JSON.stringify({ metrics: { rank, nodes, incarnation: Number(SKEP_INCARNATION) } }));
    }, 100);`,
  );
  const app = {
    count: 2,
    command: ['node', 'app.mjs'],
    env: { WHERE: '$SKEP_ADDRESS' },
    ready: { log: 'I am' },
  };
  const { code, said, read } = await run('healed', app, {
    timeline: [
      {
        when: { metric: 'app.rank.max', atLeast: 1 },
        fault: { kind: 'crash', nodes: { highest: 'app.rank' }, for: '100ms' },
      },
      { when: { metric: 'app.incarnation', of: 'app-2', atLeast: 2 }, join: { group: 'app' } },
    ],
    expect: {
      metrics: [
        { metric: 'app.nodes.sum', atLeast: 9, within: '45s' },
        { metric: 'app.incarnation.sum', atLeast: 4, atMost: 4 },
      ],
    },
  });
  expect(code, said).toBe(0);
  const record: RunRecord = JSON.parse(read('run.json'));
  expect(record.redeployments).toEqual([]);
  const greetings = (slot: string) => read(`logs/${slot}.log`).match(/at [\d.]+ with seed \d+/g)!;
  const [first, second] = greetings('app-2');
  expect(second).toBe(first);
  expect(greetings('app-1')).not.toContain(first);
});

it.concurrent('gives tags, regions and the start to all nodes, also after a restart or a join', async () => {
  writeFileSync(
    at('tags.mjs'),
    `import { existsSync, readFileSync, writeFileSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    const { SKEP_DATA, SKEP_INCARNATION, SKEP_NODES, SKEP_REGION, SKEP_SLOT, SKEP_START } = process.env;
    writeFileSync(SKEP_DATA + '/state', 'The loss of an empty disk would make the run inconclusive.');
    const ids = () => JSON.parse(readFileSync(SKEP_NODES, 'utf8')).flatMap(({ tags }) => tags.id ?? []).join();
    console.log('first', SKEP_REGION, existsSync(SKEP_START), ids());
    console.log(JSON.stringify({ tags: SKEP_INCARNATION === '1' ? { id: SKEP_SLOT } : { again: 'yes' } }));
    while (!existsSync(SKEP_START)) await setTimeout(5);
    console.log('started', ids());
    setInterval(() => console.log(JSON.stringify({ metrics: { known: ids().split(',').length } })), 100);`,
  );
  const boot = { command: ['node', 'tags.mjs'], ready: { log: 'tags' } };
  const groups = { boot, app: { ...boot, count: 2, after: ['boot'] } };
  const { code, said, read } = await run(
    'tags',
    {},
    {
      cluster: { reportInterval: '200ms', groups },
      network: { latency: { regions: ['us-east-1', 'eu-west-1'] } },
      timeline: [
        {
          when: { metric: 'app.known.sum', atLeast: 6 },
          fault: { kind: 'restart', nodes: 'app-2', disk: 'lose' },
        },
        { at: '1s', join: { group: 'app' } },
      ],
      expect: { metrics: [{ metric: 'app.known.sum', atLeast: 12, within: '45s' }] },
    },
  );
  expect(code, said).toBe(0);
  expect(read('logs/app-2.log')).toMatch(
    /first eu-west-1 false boot-1.*started boot-1,app-1,app-2.*first eu-west-1 true boot-1,app-1,app-2/s,
  );
  expect(read('logs/app-3.log')).toContain('first us-east-1 true boot-1,app-1,app-2');
  const { regions }: RunRecord = JSON.parse(read('run.json'));
  expect(regions).toMatchObject({ 'app-2': 'eu-west-1', 'app-3': 'us-east-1' });
});

it.concurrent('keeps measuring a program while a fault cuts its network', async () => {
  const command =
    'while sleep 0.2; do ticks=$((ticks + 1)); echo "{\\"metrics\\": {\\"ticks\\": $ticks}}"; done';
  const { code, said } = await run(
    'observed',
    { command, count: 2 },
    {
      timeline: [
        { at: '0s', fault: { kind: 'partition', nodes: 'app-1', for: '8s' } },
        { at: '0s', fault: { kind: 'degrade', nodes: 'app-1', lossRate: '100%', for: '8s' } },
      ],
      expect: { metrics: [{ metric: 'app.ticks', atLeast: 1, holds: 'always', from: '1s', until: '7s' }] },
    },
  );
  expect(code, said).toBe(0);
});

it.concurrent('takes the ready text from a JSON line, also if the program then exits', async () => {
  const app = { count: 3, command: `echo '{"metrics": {"done": 1}}'`, ready: { log: 'done' } };
  const { code, said } = await run('once', app, {
    expect: { metrics: [{ metric: 'app.done.sum', atLeast: 3 }] },
  });
  expect(code, said).toBe(0);
});

it.concurrent('ends a run as soon as a script fails on one node', async () => {
  // A run that waited for app-1 would exceed the timeout of this test, or report two failed nodes.
  const timeline = [{ at: '0s', script: 'test $SKEP_SLOT = app-1 && sleep 600' }];
  const { said } = await run(
    'script',
    { count: 2, command: 'sleep 600' },
    { timeline, for: '9m', limit: '10m' },
  );
  expect(said).toMatch(/✗ script .*failed on (at least )?1 of 2 nodes\. app-2/);
});

it.concurrent('mixes programs with BitTorrent peers, and pauses a program for longer than the grace period', async () => {
  const cluster = { bootstrap: 1, peers: 2, grace: '2s', groups: { app: { command: 'sleep 60' } } };
  const { code, said, read } = await run(
    'mixed',
    {},
    {
      cluster,
      content: [{ name: 'file', bytes: '64 KiB' }],
      timeline: [{ at: '0s', fault: { kind: 'pause', nodes: 'app', for: '10s' } }],
      expect: { downloads: { within: '30s' } },
    },
  );
  expect(code, said).toBe(0);
  expect(JSON.parse(read('run.json'))).toMatchObject({ downloads: [{ leeches: 1 }], redeployments: [] });
});

it.concurrent('refuses programs in the simulator, and content that they would not download', async () => {
  expect((await run('simulated', { command: 'true' }, {}, 'sim')).said).toContain('cannot run programs');
  const content = [{ name: 'file', bytes: 100 }];
  expect((await run('content', { command: 'true' }, { content })).said).toContain('downloads no content');
});

it.concurrent('lists all other programs as neighbours, and resolves their names at once, also during a partition', async () => {
  writeFileSync(
    at('ask.mjs'),
    `import { deepEqual } from 'node:assert'; import { Resolver } from 'node:dns/promises';
    const server = new Resolver({ timeout: 3000, tries: 1 });
    const asked = [server.resolve4('App-2'), server.resolve6('app-2'), server.resolve4('nobody.example')];
    const answers = await Promise.all(asked.map((each) => each.then(String, ({ code }) => code)));
    deepEqual(answers, [process.env.SKEP_PEERS.split(' ')[1], 'ENODATA', 'ENOTFOUND']);`,
  );
  const timeline = [
    { at: '0s', fault: { kind: 'partition', nodes: 'app-1', for: '3s' } },
    { at: '500ms', script: `${process.execPath} ask.mjs` },
    {
      at: '500ms',
      script: 'test "$SKEP_NEIGHBOURS" = "$(echo $SKEP_PEERS | sed "s/$SKEP_ADDRESS//" | xargs)"',
    },
  ];
  const { code, said } = await run(
    'names',
    { count: 2, command: 'sleep 600', nat: 'symmetric' },
    { timeline },
  );
  expect(code, said).toBe(0);
});

it.concurrent('scrapes 127.0.0.1, and says early that it waits for that', async () => {
  const server = `require('http').createServer((_, out) => out.end('up 1')).listen(90, '127.0.0.1')`;
  const app = {
    command: ['node', '-e', `console.log('started'); setTimeout(() => ${server}, 8000)`],
    ready: { log: 'started', within: '20s' },
    scrape: ':90/metrics',
    metrics: { up: 'up' },
  };
  const { code, said } = await run('loopback', app, {
    expect: { metrics: [{ metric: 'app.up', atLeast: 1 }] },
  });
  expect(code, said).toBe(0);
  expect(said).toMatch(/Skep waits for app-1: .* and 127\.0\.0\.1:90\/metrics is closed/);
});

it.concurrent('keeps the scraped values while a few scrapes fail, and logs why they fail', async () => {
  const answer = `count++; out.statusCode = count > 4 && count < 9 ? 503 : 200; out.end('up 1')`;
  const server = `let count = 0; require('http').createServer((_, out) => { ${answer} }).listen(90)`;
  const app = { command: ['node', '-e', server], scrape: ':90/metrics', metrics: { up: 'up' } };
  const { code, said, read } = await run('gap', app, {
    for: '10s',
    expect: { metrics: [{ metric: 'app.up', atLeast: 1, holds: 'always' }] },
  });
  expect(code, said).toBe(0);
  expect(read('app-1.log')).toMatch(/A scrape failed.* the status 503.*Scrapes work again/s);
});

it.concurrent.each([
  { leaveBy: 'stop', returnAfter: '1s' },
  { leaveBy: 'crash', arriveEvery: '1s' },
])('lets only one group churn, with %o', async (fields) => {
  const command = `trap 'echo goodbye; exit' TERM; echo >>~/starts; echo start $(wc -l <~/starts); sleep 600 & wait`;
  const boot = { command, ready: { log: 'start' } };
  const { code, said, read } = await run(
    `churn-${fields.leaveBy}-${'returnAfter' in fields}`,
    {},
    {
      cluster: { reportInterval: '200ms', groups: { boot, app: { ...boot, count: 3 } } },
      timeline: [{ at: '0s', churn: { group: 'app', for: '5s', stay: '1s', ...fields } }],
    },
  );
  expect(code, said).toBe(0);
  const log = read('merged.log');
  expect(/app-[123] +\| goodbye/.test(log)).toBe(fields.leaveBy === 'stop');
  expect(/app-[123] +\| start 2/.test(log)).toBe('returnAfter' in fields);
  expect(/peer-left slot=app-[123] /.test(log)).toBe('arriveEvery' in fields);
  expect(/app-4/.test(log)).toBe('arriveEvery' in fields);
  expect(log).not.toMatch(/boot-2|boot-1 +\| (goodbye|start 2)|peer-left slot=boot/);
});

// One of these programs takes a whole core.
it.each([
  [
    'exits',
    { command: 'echo no such option; exit 3' },
    /exit code 3 before it was ready.*\n.*no such option/,
  ],
  ['missing', { command: ['no-such-program'] }, /no-such-program is not installed/],
  ['floods', { command: ['yes'], ready: { tcp: 9, within: '3s' } }, /not ready after 3 s.*\n.*y/],
])('explains a program that cannot start: %s', async (name, app, message) => {
  const { code, stdout } = await run(name, app);
  expect(stdout).toMatch(message);
  expect(code).toBe(9);
});

it('gives each start of a program a higher incarnation, and counts machines apart from it', async () => {
  const command = `echo $SKEP_GENERATION $SKEP_INCARNATION >>${at('incarnations')}; exec sleep 600`;
  writeFileSync(at('incarnations'), '');
  writeFileSync(
    at('rising.yaml'),
    JSON.stringify({ name: 'rising', groups: { app: { command, minReady: '1s' } } }),
  );
  const skep = (...args: string[]) => runCli(args, at('rising'));
  const starts = () => readFileSync(at('incarnations'), 'utf8').split('\n').slice(0, -1);
  onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
  expect(await skep('up', at('rising.yaml'))).toMatchObject({ code: 0 });
  const steps = [
    ['fault', '{ kind: restart, nodes: app-1, disk: keep }'],
    ['fault', '{ kind: restart, nodes: app-1, disk: lose }', '--yes'],
    ['kill', 'app-1'],
    ['nodes', 'redeploy', 'app-1', '--empty-disk', '--yes'],
  ];
  for (const [index, step] of steps.entries()) {
    expect(await skep(...step)).toMatchObject({ code: 0 });
    await expect.poll(starts, { timeout: 60_000 }).toHaveLength(index + 2);
  }
  expect(starts()).toEqual(['1 1', '1 2', '1 3', '2 1000001', '3 2000001']);
  const nodes = async () => JSON.parse((await skep('nodes', '--json')).stdout);
  await expect
    .poll(nodes, { timeout: 60_000, interval: 500 })
    .toMatchObject([{ generation: 3, program: { starts: 1 } }]);
});
