/** Derives the settings of machines in a cluster whose peers run a mix of clients. */

import { hasGroupWith, linkOf, type MachineId, type RunClient, type ServeTracker } from '@skep/contract';
import { addressedSlots, addressOf, isKept } from '../nodes/addresses.ts';
import type { ClusterState } from '../state/decision.ts';
import { templateOf } from '../state/groups.ts';
import type { SlotRow } from '../state/rows.ts';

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
  const { spec, shaping } = state.about;
  if (!hasGroupWith(spec, 'client')) return [];
  const { machine, program, launch } = templateOf(state, slot);
  const { client = 'skep' } = launch;
  const first = state.slots.get(state.ring.members[0]!.slot)!;
  const tracker = addressOf(state, first, first.addresses.healthPort);
  if (tracker === undefined) return [];
  const link = shaping === 'client' && spec.network ? linkOf(spec.network, slot) : {};
  return [
    {
      kind: 'run-client',
      client,
      ...(client === 'custom' && {
        command: program.command,
        image: machine.image,
        env: program.env,
        directory: launch.directory,
        packs: program.packs,
      }),
      // Peers are not in the ring, so their ring port is free.
      listen: { host, port: slot.addresses.ringPort },
      tracker,
      ...(!isKept(first.addresses) && { trackerMoves: true }),
      upBytesPerSecond: lowerLimit(machine.uploadBytesPerSecond, link?.upBytesPerSecond),
      downBytesPerSecond: lowerLimit(machine.downloadBytesPerSecond, link?.downBytesPerSecond),
    },
  ];
}

/** 0 means unlimited. */
function lowerLimit(one: number, other = 0): number {
  return Math.round(Math.min(one || other, other || one));
}
