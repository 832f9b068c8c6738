/** The status that the events tell must be the one that the control API has reported, in every second. */

import type { NodeView } from '@skep/contract';
import { statusAt, statusesOf } from '@skep/contract/events/node-statuses';
import { isAboutTrouble } from '@skep/contract/events/raw-data';
import { inOrderOfTime, storyOf } from '@skep/contract/events/story';
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ignoreRefusal, Lab, params } from './lab.ts';

const spec = (command: string, count = 3) => ({
  shaping: 'kernel' as const,
  groups: { db: { count, command, ready: { command: 'ask', within: '8s' }, minReady: '2s' } },
});
const slot = fc.constantFrom('db-1', 'db-2', 'db-3');
const forMs = fc.constantFrom(2_500, 6_500);
const action = fc.oneof(
  fc.record({
    call: fc.constantFrom('stopNode', 'startNode', 'killNode', 'redeployNode', 'removeNode', 'addNode'),
    slot,
  }),
  fc.record({ call: fc.constantFrom('crashProgram', 'silence'), slot }),
  fc.record({ call: fc.constantFrom('crash', 'stop', 'pause', 'partition'), slot, forMs }),
  fc.record({ call: fc.constantFrom('crash', 'stop', 'restart'), slot }),
  fc.record({
    call: fc.constant('update'),
    command: fc.constantFrom('serve', 'quorum', 'crash', 'hang', 'exit'),
    count: fc.constantFrom(2, 3),
  }),
);
type Action = typeof action extends fc.Arbitrary<infer T> ? T : never;

/** Loses the reports of a node for some seconds, without a fault. */
function silence(lab: Lab, slot: string): void {
  const until = lab.seconds + 5;
  lab.isCutOff = (each) => each === slot && lab.seconds < until;
}

async function perform(lab: Lab, step: Action): Promise<unknown> {
  const { api } = lab;
  if (step.call === 'update') return api.applySpec({ params, body: spec(step.command, step.count) });
  const { call, slot, ...fields } = step;
  if (call === 'crashProgram') return lab.living().get(slot)?.crashProgram();
  if (call === 'silence') return silence(lab, slot);
  if (call === 'addNode') return api.addNode({ params, body: { group: 'db', slot } });
  if (call in api) return api[call as 'stopNode']({ params: { ...params, slot } });
  return api.injectFault({ params, body: { kind: call, nodes: [slot], ...fields } as never });
}

/** No event tells that the removal of a surplus node has begun, or which version a restart during an update has. */
function isBeyondEvents({ moving, status, program }: NodeView, specVersion: number): boolean {
  return moving === 'leaving' || (status.state === 'crashing' && program?.specVersion !== specVersion);
}

/** One line for each node about which the two disagree. */
async function differences({ api, world }: Lab): Promise<string[]> {
  const events = inOrderOfTime(await api.listEvents({ params, query: { limit: 1_000 } }));
  const statuses = statusesOf(events, storyOf(events), { isLasting: true });
  const view = await api.getCluster({ params });
  const nodes = new Map(view.nodes.map((node) => [node.slot, node]));
  return [...statuses].flatMap(([name, changes]) => {
    const node = nodes.get(name);
    const isMissing = view.missing?.includes(name);
    if (node && !isMissing && isBeyondEvents(node, view.specVersion)) return [];
    const [told, reported] = [
      statusAt(changes, world.host.clock.wallTime())?.state,
      isMissing ? 'missing' : (node?.status.state ?? 'removed'),
    ];
    return told === reported
      ? []
      : `${name}: the events say ${told}, the control API ${reported} ${JSON.stringify(node?.program)}`;
  });
}

it('agrees about each node under faults, stops, removals, returns and updates', {
  timeout: 600_000,
}, async () => {
  const seen = new Set<string | undefined>();
  const steps = fc.array(fc.tuple(action, fc.integer({ min: 2, max: 12 })), { minLength: 4, maxLength: 10 });
  const property = fc.asyncProperty(fc.constantFrom('serve', 'quorum'), steps, async (command, plan) => {
    const lab = await Lab.open();
    lab.tellsAllEvents = true;
    await lab.api.applySpec({ params, body: spec(command) });
    await lab.pass(5);
    for (const [step, seconds] of plan) {
      await Promise.all([perform(lab, step).catch(ignoreRefusal), lab.world.advance(10)]);
      for (let second = 0; second < seconds; second++) {
        await lab.pass(1);
        // The control API looks for troubles only four times a second.
        if ((await differences(lab)).length > 0) {
          await lab.world.advance(250);
          expect(await differences(lab), `${second} s after ${JSON.stringify(step)}`).toEqual([]);
        }
        const { nodes, missing } = await lab.api.getCluster({ params });
        for (const { status } of nodes) seen.add(status.state);
        if (missing) seen.add('missing');
      }
    }
    await lab.close();
  });
  await fc.assert(property, { numRuns: 60, seed: 1 });
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'serving',
      'starting',
      'unready',
      'crashing',
      'stopped',
      'down',
      'cut',
      'paused',
      'silent',
      'missing',
    ]),
  );
});

async function troublesIn({ api }: Lab): Promise<string[]> {
  return (await api.listEvents({ params })).filter(isAboutTrouble).map(({ kind, slot }) => `${slot} ${kind}`);
}

it('keeps a silence open through a restart of the control API, and records its end', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await lab.api.applySpec({ params, body: spec('serve') });
  await lab.pass(5);
  lab.isCutOff = (name) => name === 'db-2';
  await lab.pass(4);
  await lab.world.restart();
  await lab.pass(4);
  expect(await troublesIn(lab)).toEqual(['db-2 node-silent']);
  lab.isCutOff = () => false;
  await lab.pass(2);
  expect(await troublesIn(lab)).toEqual(['db-2 node-silent', 'db-2 trouble-ended']);
});

it('blames no node for a stall of the control API, and still finds a silent one afterwards', async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  await lab.api.applySpec({ params, body: spec('serve') });
  await lab.pass(5);
  const { clock } = lab.world.host;
  const now = clock.now.bind(clock);
  vi.spyOn(clock, 'now').mockImplementation(() => now() + 30_000);
  await lab.world.advance(500);
  lab.isCutOff = (name) => name === 'db-2';
  await lab.pass(4);
  expect(await troublesIn(lab)).toEqual(['db-2 node-silent']);
});
