/** Kernel shaping on processes, as a user without root. `npm run bench -- network` measures its accuracy. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { NatKind } from '@skep/contract';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type Lab, openLab } from '../../tools/bench/network/lab.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });
const patient = { timeout: 60_000 };
const forMs = 600_000;

let lab: Lab;
beforeAll(async () => {
  const asUser = process.getuid!() === 0 ? ['unshare', '--map-user=1000', '--map-group=1000'] : [];
  lab = await openLab([], NatKind.options, asUser);
});
afterAll(() => lab?.close());

/** Whether packets get into `peer-1`, and out of it. */
const directions = () =>
  Promise.all([
    lab.ask('peer-1', "hears(hosts['bootstrap-1'])"),
    lab.ask('bootstrap-1', "hears(hosts['peer-1'])"),
  ]);

/** Reads a file or link of every process. */
const ofProcesses = (read: (folder: string) => string) =>
  readdirSync('/proc').flatMap((pid) => {
    try {
      return Number(pid) ? { pid: Number(pid), value: read(`/proc/${pid}`) } : [];
    } catch {
      return [];
    }
  });

async function helperOf(slot: string): Promise<number> {
  const network = readlinkSync(`/proc/${(await lab.node(slot)).machine}/ns/net`);
  const found = ofProcesses((folder) => readlinkSync(`${folder}/ns/net`) + readFileSync(`${folder}/cmdline`));
  return found.find(({ value }) => value.startsWith(network) && value.includes('skep-network-helper'))!.pid;
}

it.each([
  ['in', [false, true]],
  ['out', [true, false]],
  ['both', [false, false]],
])('cuts the direction %s', async (way, open) => {
  const end = await lab.inject({ kind: 'partition', from: ['bootstrap-1'], way, forMs });
  await expect.poll(directions, patient).toEqual(open);
  await end();
  await expect.poll(directions, patient).toEqual([true, true]);
});

it('ends a partition on a node that it has cut off from the control API', async () => {
  await lab.inject({ kind: 'partition', from: ['bootstrap-1', 'control-api'], forMs: 4_000 }, ['peer-1']);
  await expect.poll(directions, patient).toEqual([true, true]);
});

it('loses and delays packets', async () => {
  const end = await lab.inject({ kind: 'degrade', with: ['bootstrap-1'], lossRate: 0.3, forMs });
  const arrivals = () => lab.ask('peer-1', "arrivals(hosts['bootstrap-1'], 1000)");
  await expect.poll(arrivals, patient).toSatisfy((percent: number) => percent > 60 && percent < 80);
  await end();
  const endDelay = await lab.inject({ kind: 'degrade', with: ['bootstrap-1'], delayMs: 20, forMs });
  // A busy machine can only add to the delay, so there is no upper limit.
  expect(await lab.ask('peer-1', "delay(hosts['bootstrap-1'])")).toBeGreaterThanOrEqual(20);
  await endDelay();
});

it('has four kinds of NAT', () =>
  Promise.all(NatKind.options.map((kind, at) => expect.poll(() => lab.classify(at), patient).toBe(kind))));

it('does not let a program change the rules', async () => {
  const flush = "__import__('subprocess').getoutput('PATH=$PATH:/usr/sbin nft flush ruleset')";
  expect(await lab.ask('peer-1', flush)).toContain('not permitted');
  expect(await lab.ask('peer-1', "socket.socket(socket.AF_UNIX).connect_ex('\\0skep-network')")).not.toBe(0);
});

it('refuses to import a file', async () => {
  expect((await lab.skep('share', import.meta.filename)).stderr).toContain('a network of their own');
});

it('replaces a node whose helper has died, at the same address', async () => {
  const { address } = await lab.node('peer-1');
  process.kill(await helperOf('peer-1'), 'SIGKILL');
  await expect
    .poll(() => lab.node('peer-1'), patient)
    .toMatchObject({ generation: 2, state: 'serving', address });
  expect(JSON.stringify(await lab.events())).toContain('shaping-failed');
  await expect.poll(() => lab.ask('peer-1', "hears(hosts['bootstrap-1'])"), patient).toBe(true);
});

it('leaves nothing when the control API and the agents are killed', async () => {
  const cluster = readlinkSync(`/proc/${await helperOf('peer-1')}/ns/user`);
  const remaining = () =>
    ofProcesses((folder) => readlinkSync(`${folder}/ns/net`) && readlinkSync(`${folder}/ns/user`)).filter(
      ({ value }) => value === cluster,
    );
  // The router, and a helper for each node.
  expect(remaining()).toHaveLength(1 + lab.nodes.length);
  const agents = await Promise.all(lab.nodes.map(async ({ slot }) => Number((await lab.node(slot)).machine)));
  for (const pid of [lab.apiPid, ...agents]) process.kill(pid, 'SIGKILL');
  await expect.poll(remaining, patient).toEqual([]);
});
