/** Invariants for adding and removing ring members. */
import { formatMachineId, type RingConfiguration } from '@skep/contract';
import type { Invariant } from './invariant.ts';

const votersOf = ({ members }: RingConfiguration) => members.filter(({ voter }) => voter);
const slotsOf = (members: RingConfiguration['members']) => new Set(members.map(({ slot }) => slot));
const differing = (one: ReadonlySet<string>, other: ReadonlySet<string>) =>
  [...one].filter((slot) => !other.has(slot)).length + [...other].filter((slot) => !one.has(slot)).length;

/** Allows one voter to change per version, so that the old and new majorities always overlap. */
export function theRingChangesStepByStep(): Invariant {
  return {
    id: 'the ring changes one slot at a time',
    onCommit(_world, { table, before, after }) {
      if (table !== 'ring' || before === undefined || after === undefined) return undefined;
      // One fault can restart several members. Each gets a version, but only its generation changes.
      const restarted = after.members.filter((member) =>
        before.members.some(
          ({ slot, generation }) => slot === member.slot && generation !== member.generation,
        ),
      );
      if (after.version !== before.version + Math.max(1, restarted.length))
        return `the ring went from version ${before.version} to ${after.version}`;
      const moving = after.members.filter(({ voter }) => !voter);
      if (moving.length > 1)
        return `${moving.map(formatMachineId).join(' and ')} are joining or leaving at the same time`;
      if (differing(slotsOf(votersOf(before)), slotsOf(votersOf(after))) > 1)
        return `version ${after.version} adds or removes more than one voter`;
      if (differing(slotsOf(before.members), slotsOf(after.members)) > 1)
        return `version ${after.version} adds or removes more than one member`;
      return votersOf(after).length > 0 ? undefined : 'the ring has no voters';
    },
  };
}

/**
 * The voters may change only after a majority has adopted the current configuration. Until then, the previous
 * configuration can still elect a leader, and its majority may not overlap with a majority of the next one.
 * This check reads the machines' reports directly, instead of trusting the control API.
 */
export function votersChangeByAMajority(): Invariant {
  /** The highest configuration version that each machine has reported, by cluster and machine. */
  const adopted = new Map<string, number>();
  return {
    id: 'voters change only after a majority adopts the configuration',
    onRequest(_world, request) {
      if (request.kind !== 'report' || request.ring === undefined) return undefined;
      const name = `${request.uid} ${formatMachineId(request.machine)}`;
      adopted.set(name, Math.max(adopted.get(name) ?? 0, request.ring.configurationVersion));
      return undefined;
    },
    onCommit(_world, { uid, table, before, after }) {
      if (table !== 'ring' || before === undefined || after === undefined) return undefined;
      if (differing(slotsOf(votersOf(before)), slotsOf(votersOf(after))) === 0) return undefined;
      for (const voters of [votersOf(before), votersOf(after)]) {
        const know = voters.filter(
          (member) => (adopted.get(`${uid} ${formatMachineId(member)}`) ?? 0) >= before.version,
        );
        if (know.length * 2 > voters.length) continue;
        return `version ${after.version} was committed when only ${know.length} of ${voters.length} voters had version ${before.version}`;
      }
      return undefined;
    },
  };
}
