/** Index slots are placed, numbered, healed and removed like peers, but receive no torrents. */

import { MAX_BLOCKED, ServeIndex } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { Liveness } from '../../agents/liveness.ts';
import { Silence } from '../../agents/silence.ts';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, networkContext, serving, silentFollower, T0 } from '../../testing/serving-cluster.ts';
import { decideExit } from '../healing/machine-life.ts';
import { decideRedeployment } from '../healing/redeployment.ts';
import { decideRemoveNode } from '../healing/ring-change.ts';
import { decideWatchdog } from '../healing/watchdog.ts';
import { decideAddNode } from '../requests/nodes.ts';
import { decideAddTorrent } from '../requests/torrents.ts';
import { currentMachine } from '../state/decision.ts';
import { commandsFor } from './commands.ts';
import { decideBlock } from './index-nodes.ts';

const addressesOf = (ordinal: number) => ({
  listen: { host: `127.88.0.${ordinal}`, port: 100 },
  ringPort: 101,
  healthPort: 102,
});
const add = (state: ClusterRecord, ordinal: number) =>
  apply(state, decideAddNode(state, { group: 'index' }, addressesOf(ordinal), T0)).slot;
const commandsOf = (state: ClusterRecord, slot: string) =>
  commandsFor(state, currentMachine(state, state.slots.get(slot)!), networkContext, T0);
const film = {
  infoHash: 'f'.repeat(40),
  name: 'film',
  magnet: `magnet:?xt=urn:btih:${'f'.repeat(40)}`,
  lengthBytes: 1,
  metainfo: 'aA==',
  seeds: [{ slot: 'peer-1', contentRoot: '/' }],
  leeches: 'all',
} as const;

describe('an index slot', () => {
  it('gets its zone from its ordinal, like other roles', () => {
    const zones = ['north', 'south'];
    const state = serving({ index: 2, placement: { zones } });
    const zoneOf = (slot: string) => currentMachine(state, state.slots.get(slot)!).placement?.zone;
    expect(['index-1', 'index-2', 'peer-1', 'peer-2'].map(zoneOf)).toEqual([...zones, ...zones]);
  });

  it('is not a member of the ring', () => {
    const state = serving({ index: 2 });
    expect(state.ring.members.map(({ slot }) => slot)).toEqual(['bootstrap-1', 'bootstrap-2', 'bootstrap-3']);
    add(state, 20);
    expect(state.ring.version).toBe(1);
  });

  it.each([
    ['two index slots', 2],
    ['no index slots', 0],
  ])('gets an unused ordinal in a cluster created with %s', (_, index) => {
    const state = serving({ index });
    const first = add(state, 20);
    expect(first).toBe(`index-${index + 1}`);
    apply(
      state,
      decideRemoveNode(state, first, () => undefined, 5_000, T0),
    );
    expect(add(state, 21)).toBe(`index-${index + 2}`);
  });

  it('joins the DHT but does not receive torrents meant for all peers', () => {
    const state = serving({ index: 1 });
    apply(state, decideAddTorrent(state, film));
    expect(commandsOf(state, 'peer-2').map(({ kind }) => kind)).toEqual([
      'bootstrap-from',
      'use-index',
      'hold-torrent',
    ]);
    expect(commandsOf(state, 'index-1').map(({ kind }) => kind)).toEqual(['bootstrap-from', 'serve-index']);
  });

  it('cannot be a leech', () => {
    const state = serving({ index: 1 });
    expect(decideAddTorrent(state, { ...film, leeches: ['index-1'] })).toMatchObject({
      refusal: { code: 'node-not-found' },
    });
  });

  it('is reported to the leader when it dies, and redeployed on request', () => {
    const state = serving({ index: 1 });
    const { slot, generation, attempt } = currentMachine(state, state.slots.get('index-1')!);
    apply(state, decideExit(state, { slot, generation, attempt }, 'exited', 0, T0));
    expect(commandsOf(state, 'bootstrap-1').at(-1)).toMatchObject({
      kind: 'apply-deaths',
      deaths: [{ machine: { slot: 'index-1', generation: 1 } }],
    });
    apply(state, decideRedeployment(state, { ...silentFollower, slot: 'index-1' }, T0));
    expect(state.slots.get('index-1')?.generation).toBe(2);
    expect(state.ring.version).toBe(1);
  });

  it('is healed by the watchdog only if the spec heals its role', () => {
    const victims = (heal: object) => {
      const state = serving({ index: 1, ...heal });
      for (const slot of ['index-1', 'bootstrap-1', 'bootstrap-2'])
        apply(state, decideExit(state, { slot, generation: 1, attempt: 1 }, 'exited', 0, T0));
      return decideWatchdog(state, new Set(), T0, T0).answer?.victims.map(({ slot }) => slot);
    };
    expect(victims({})).toEqual(['bootstrap-1', 'bootstrap-2', 'index-1']);
    expect(victims({ heal: ['bootstrap', 'peer'] })).toEqual(['bootstrap-1', 'bootstrap-2']);
  });

  it('is checked for silence by the control API', () => {
    const state = serving({ index: 1 });
    const silence = new Silence(new Liveness());
    silence.check(state, T0, T0 + 6_000);
    expect(silence.of(state)).toEqual([]);
    // The node has never reported, and its silence is now much longer than the grace period.
    silence.check(state, T0, T0 + 100_000);
    expect(silence.of(state).map(({ slot }) => slot)).toContain('index-1');
  });
});

describe('the list of blocked torrents', () => {
  it('reaches the index nodes, and never outgrows their command', () => {
    const state = serving({ index: 1 });
    const hashes = Array.from({ length: MAX_BLOCKED }, (_, at) => String(at).padStart(40, '0'));
    for (const infoHash of hashes) apply(state, decideBlock(state, infoHash, true));
    expect(decideBlock(state, film.infoHash, true)).toMatchObject({ refusal: { code: 'too-large' } });
    expect(ServeIndex.parse(commandsOf(state, 'index-1').at(-1)).blocked).toEqual(hashes);
  });
});
