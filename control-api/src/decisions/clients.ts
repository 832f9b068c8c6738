/** Derives the settings of machines in a cluster whose peers run a mix of clients. */

import {
  hasGroupWith,
  linkOf,
  type MachineId,
  memberOf,
  packsOf,
  type RunClient,
  type ServeTracker,
  uploadLimitOf,
} from '@skep/contract';
import { addressedSlots, addressOf, isKept } from './addresses.ts';
import { type ClusterState, specOf } from './decision.ts';
import type { SlotRow } from './rows.ts';

/** The commands of a mix of clients, without their passkeys. */
export type PublicClientCommand =
  | Omit<RunClient, 'passkey'>
  | (Omit<ServeTracker, 'peers'> & { readonly peers: readonly (MachineId & { readonly host: string })[] });

/** The command that tells a bootstrap node's tracker about the cluster's peers and torrents. */
export function trackerCommands(state: ClusterState): PublicClientCommand[] {
  const { about, torrents } = state;
  if (!hasGroupWith(about.spec, 'client')) return [];
  const peers = addressedSlots(state)
    .filter(({ row }) => row.role === 'peer')
    .map(({ row: { slot, generation }, address: { host } }) => ({ slot, generation, host }));
  return [{ kind: 'serve-tracker', peers, infoHashes: [...torrents.keys()] }];
}

/** The command that starts a peer's client. There is none while the tracker's address is not known. */
export function clientCommands(state: ClusterState, slot: SlotRow, host: string): PublicClientCommand[] {
  const spec = specOf(state, slot);
  if (!hasGroupWith(spec, 'client')) return [];
  const { client = 'skep', command, image, env } = memberOf(spec, slot.slot)!;
  const first = state.slots.get(state.ring.members[0]!.slot)!;
  const tracker = addressOf(state, first, first.addresses.healthPort);
  if (tracker === undefined) return [];
  const link = spec.shaping === 'client' && spec.network ? linkOf(spec.network, spec, slot.slot) : {};
  return [
    {
      kind: 'run-client',
      client,
      ...(client === 'custom' && {
        command,
        image,
        env,
        directory: spec.directory,
        packs: packsOf(spec, slot.slot),
      }),
      // Peers are not in the ring, so their ring port is free.
      listen: { host, port: slot.addresses.ringPort },
      tracker,
      ...(!isKept(first.addresses) && { trackerMoves: true }),
      upBytesPerSecond: lowerLimit(uploadLimitOf(spec, slot.slot), link?.upBytesPerSecond),
      downBytesPerSecond: lowerLimit(spec.downloadBytesPerSecond, link?.downBytesPerSecond),
    },
  ];
}

/** 0 means unlimited. */
function lowerLimit(one: number, other = 0): number {
  return Math.round(Math.min(one || other, other || one));
}
