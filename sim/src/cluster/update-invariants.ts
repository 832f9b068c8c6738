/** Invariants for rolling updates. They look at the machines themselves, not at the control API's view of them. */
import { encodePieceMap, formatMachineId, type MachineId } from '@skep/contract';
import type { ClusterParts } from './cluster-parts.ts';
import type { FleetMachine } from './fleet.ts';
import type { Invariant } from './invariant.ts';
import type { RowChange } from './ledger.ts';

/** These are not among the standard invariants, because their polling would change the trace of every run. */
export function updateInvariants(): readonly Invariant[] {
  return [updatesKeepTheMajority(), updatesKeepTheLastCopy(), completeMeansUpToDate()];
}

/** Whether the machine's agent has every piece of a torrent. */
export function hasCopy({ agent }: FleetMachine, { infoHash }: { infoHash: string }): boolean {
  const { pieceCount = 0, bitfield } = agent?.detailOf(infoHash)?.pieces ?? {};
  return pieceCount > 0 && bitfield === encodePieceMap(pieceCount, () => true).bitfield;
}

function updatesKeepTheMajority(): Invariant {
  const inRing = new Set<string>();
  const ranAtMs = new Map<string, number>();
  const runs = ({ ref, host, isTerminating }: FleetMachine) =>
    host?.state === 'running' && !isTerminating && inRing.has(keyOf(ref.clusterUid, ref));
  const observe = ({ fleet, nowMs }: ClusterParts): undefined => {
    for (const { ref } of fleet.all().filter(runs)) ranAtMs.set(keyOf(ref.clusterUid, ref), nowMs);
  };
  return {
    id: 'an update keeps the majority of the ring',
    assert: observe,
    onRequest(_world, request) {
      if (request.kind === 'report' && request.ring) inRing.add(keyOf(request.uid, request.machine));
      return undefined;
    },
    onCommit(world, change) {
      const old = replacedByUpdate(world, change);
      if (old === undefined || !runs(old)) return undefined;
      const voters = world.ledger.ring!.members.filter(({ voter }) => voter);
      if (voters.length < 3 || !voters.some(({ slot }) => slot === old.ref.slot)) return undefined;
      observe(world);
      const left = voters.filter((voter) => isRecent(world, ranAtMs.get(keyOf(change.uid, voter))));
      if (left.length * 2 > voters.length) return undefined;
      return `without ${formatMachineId(old.ref)}, only ${left.length} of ${voters.length} voters run`;
    },
  };
}

function updatesKeepTheLastCopy(): Invariant {
  /** When a machine last had a whole torrent, by infohash and machine. */
  const heldAtMs = new Map<string, number>();
  const observe = ({ fleet, ledger, nowMs }: ClusterParts): undefined => {
    for (const torrent of ledger.torrents) {
      const holders = fleet.living().filter((machine) => hasCopy(machine, torrent));
      for (const { ref } of holders) heldAtMs.set(keyOf(torrent.infoHash, ref), nowMs);
    }
  };
  return {
    id: 'an update keeps the last copy of a file',
    assert: observe,
    onCommit(world, change) {
      const old = replacedByUpdate(world, change);
      if (old === undefined || old.isTerminating) return undefined;
      observe(world);
      // A slot names its newest machine. So a copy does not count if an earlier step has replaced its machine.
      const staying = [...world.ledger.slots.values()].filter(({ leaving }) => !leaving);
      const lost = world.ledger.torrents
        .filter(({ infoHash }) => heldAtMs.has(keyOf(infoHash, old.ref)))
        .find(
          ({ infoHash }) => !staying.some((slot) => isRecent(world, heldAtMs.get(keyOf(infoHash, slot)))),
        );
      return lost && `${formatMachineId(old.ref)} was replaced, but had the last copy of ${lost.name}`;
    },
  };
}

function completeMeansUpToDate(): Invariant {
  /** The newest image that the control API has learned of. */
  let newest = 0;
  return {
    id: 'a complete update leaves no old image',
    onCommit({ fleet, ledger }, { table, after }) {
      if (table === 'baseRevision') newest = Math.max(newest, Number(after?.image ?? 0));
      if (table !== 'update' || after?.state !== 'complete' || after.request?.nodes) return undefined;
      const old = fleet
        .living()
        .find(({ image, ref }) => image < newest && !ledger.slots.get(ref.slot)?.leaving);
      return old && `${formatMachineId(old.ref)} has image ${old.image} instead of ${newest}`;
    },
  };
}

const keyOf = (scope: string, machine: MachineId) => `${scope} ${formatMachineId(machine)}`;

/** Returns the living machine that an update replaces with this change, if there is one. */
function replacedByUpdate(
  { fleet }: ClusterParts,
  { table, before, after }: RowChange,
): FleetMachine | undefined {
  if (table !== 'redeployments' || before !== undefined || !after?.reason.startsWith('rolling update'))
    return undefined;
  return fleet.living().find(({ ref }) => ref.slot === after.slot && ref.generation === after.fromGeneration);
}

/** Allows for the travel time of a machine's last report, and for the interval of the polling. */
const SLACK_MS = 500;

/** Whether a failure at `atMs` came too late for the latest decision. A report is overdue after two intervals. */
function isRecent({ ledger, spec }: ClusterParts, atMs = -Infinity): boolean {
  return ledger.decidedAtMs - atMs <= 2 * spec.reportIntervalMs + SLACK_MS;
}
