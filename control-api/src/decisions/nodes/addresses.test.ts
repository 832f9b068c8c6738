import { hash } from 'node:crypto';
import { ClusterSpec, currentAgent, Fault } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { ClusterRecord } from '../../clusters/cluster-record.ts';
import { slotPorts } from '../../ports/launcher.ts';
import { apply, networkContext, newCluster, silentFollower, T0 } from '../../testing/serving-cluster.ts';
import { commandsFor, type PublicCommand, revisionOf } from '../agents/commands.ts';
import { decideJoin } from '../agents/join.ts';
import { nodeList } from '../agents/programs.ts';
import { decideExit, decideLaunched } from '../healing/machine-life.ts';
import { replace } from '../healing/redeployment.ts';
import { decideCreateCluster, plannedSlots } from '../requests/cluster-creation.ts';
import { currentMachine, put } from '../state/decision.ts';

/** A new cluster of a launcher without `allocate`. */
function create(overrides: object = {}) {
  const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 2, ...overrides });
  const state = new ClusterRecord('u');
  const places = plannedSlots({ spec }).map(() => slotPorts);
  apply(state, decideCreateCluster(newCluster(spec), 'u', places, T0));
  const machineIn = (slot: string) => currentMachine(state, state.slots.get(slot)!);
  const launch = (slot: string, host: string) => {
    const effect = { ...machineIn(slot), kind: 'launch', notBeforeMs: T0 } as const;
    apply(state, decideLaunched(state, effect, { name: 'm', host }, T0));
  };
  const join = (slot: string) => {
    const { generation, attempt } = machineIn(slot);
    const request = {
      machine: { slot, generation },
      attempt,
      joinSecret: '',
      tokenSha256: slot,
      agent: currentAgent,
    };
    apply(state, decideJoin(state, request, true, T0));
  };
  const commands = (slot: string) => commandsFor(state, machineIn(slot), networkContext, T0);
  return {
    state,
    launch,
    join,
    commands,
    start(slot: string, host: string) {
      launch(slot, host);
      join(slot);
    },
    exit: (slot: string) => apply(state, decideExit(state, machineIn(slot), 'exited', 0, T0)),
    replace: (slot: string) =>
      apply(state, replace(state, state.slots.get(slot)!, machineIn(slot), silentFollower, T0)),
    command: <Kind extends PublicCommand['kind']>(slot: string, kind: Kind) =>
      commands(slot).find((each): each is Extract<PublicCommand, { kind: Kind }> => each.kind === kind),
  };
}

describe('the address of a machine', () => {
  it('enters the ring only for the attempt that joins, and leaves it with the generation', () => {
    const cluster = create();
    const listed = () => cluster.state.ring.members[0]!.address?.host;
    cluster.launch('bootstrap-1', '10.0.0.1');
    expect(listed()).toBeUndefined();
    cluster.exit('bootstrap-1');
    // The second attempt joins before its launch returns.
    cluster.join('bootstrap-1');
    expect(listed()).toBeUndefined();
    expect(cluster.commands('bootstrap-1')).toEqual([]);
    const { commandEpoch, ring } = cluster.state;
    cluster.launch('bootstrap-1', '10.0.0.2');
    expect(listed()).toBe('10.0.0.2');
    expect(cluster.state.ring.version).toBeGreaterThan(ring.version);
    expect(cluster.state.commandEpoch).toBeGreaterThan(commandEpoch);
    cluster.replace('bootstrap-1');
    expect(listed()).toBeUndefined();
    cluster.start('bootstrap-1', '10.0.0.3');
    expect(listed()).toBe('10.0.0.3');
  });

  it('releases the commands of a peer that joined first', () => {
    const cluster = create();
    cluster.join('peer-1');
    const { commandEpoch } = cluster.state;
    cluster.launch('peer-1', '10.0.0.1');
    expect(cluster.state.commandEpoch).toBeGreaterThan(commandEpoch);
    expect(cluster.commands('peer-1')).not.toEqual([]);
  });

  it('is followed by an active fault, which spares the next owner of the old address', () => {
    const cluster = create({ peers: 3 });
    for (const at of [1, 2, 3]) cluster.start(`peer-${at}`, `10.0.0.${at}`);
    const [nodes, from] = [['peer-1'], ['peer-2', 'peer-3']];
    const fault = Fault.parse({ kind: 'partition', nodes, from, way: 'both', forMs: 9_000 });
    cluster.state.apply(
      put.fault({ id: 'f-1', fault, state: 'active', injectedAtMs: T0, untilMs: T0 + 9_000 }),
    );
    const faults = () => cluster.command('peer-1', 'set-conditions')?.faults;
    const cut = () => faults()?.[0]?.conditions.paths?.flatMap((path) => path.with);
    const revision = () => revisionOf(cluster.commands('peer-1'), (text) => hash('sha256', text));
    expect(cut()).toEqual(['10.0.0.2', '10.0.0.3']);
    const before = revision();
    cluster.exit('peer-2');
    expect(cut()).toEqual(['10.0.0.3']);
    cluster.exit('peer-3');
    // A run expects the named node to confirm the fault, even if there is nothing to cut yet.
    expect(faults()).toHaveLength(1);
    cluster.replace('peer-2');
    cluster.start('peer-2', '10.0.0.9');
    expect(cut()).toEqual(['10.0.0.9']);
    expect(revision()).not.toBe(before);
  });

  it('is awaited by the programs of other peers, and then follows replacements', () => {
    const cluster = create({ peers: 0, groups: { app: { count: 2, command: 'app' } } });
    const listed = () =>
      cluster.command('app-1', 'run-program') && nodeList(cluster.state).map(({ address }) => address);
    cluster.start('app-1', '10.0.0.1');
    cluster.exit('app-2');
    expect(listed()).toBeUndefined();
    cluster.start('app-2', '10.0.0.2');
    expect(listed()).toEqual(['10.0.0.1', '10.0.0.2']);
    cluster.replace('app-2');
    // A replacement that fails to launch holds up no other program.
    cluster.exit('app-2');
    expect(listed()).toEqual(['10.0.0.1']);
    cluster.start('app-2', '10.0.0.3');
    expect(listed()).toEqual(['10.0.0.1', '10.0.0.3']);
  });

  it('is not enough for a program that starts after another, which must be ready', () => {
    const cluster = create({
      peers: 0,
      groups: { db: { command: 'db' }, app: { command: 'app', after: ['db'] } },
    });
    cluster.start('db-1', '10.0.0.1');
    cluster.start('app-1', '10.0.0.2');
    expect(cluster.commands('db-1').map(({ kind }) => kind)).toEqual(['run-program']);
    expect(cluster.commands('app-1')).toEqual([]);
  });

  it('tells clients where the tracker has moved', () => {
    const cluster = create({ peers: 0, groups: { app: { count: 2, client: 'aria2' } } });
    cluster.start('peer-1', '10.0.0.1');
    expect(cluster.command('peer-1', 'run-client')).toBeUndefined();
    cluster.start('bootstrap-1', '10.0.0.2');
    cluster.replace('bootstrap-1');
    cluster.start('bootstrap-1', '10.0.0.3');
    const moved = { tracker: { host: '10.0.0.3' }, trackerMoves: true };
    expect(cluster.command('peer-1', 'run-client')).toMatchObject(moved);
  });
});
