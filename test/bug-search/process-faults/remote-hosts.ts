/**
 * Patches the control API (`node --import`) so that local processes behave like remote hosts:
 *
 * - A paused machine is unreachable. Stopping it does nothing, but the launcher reports success.
 * - Each generation gets a new address, because the old one may still be in use.
 * - Each generation gets its own data directory.
 */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { Clusters } from '@skep/control-api';
import {
  type Change,
  type ClusterState,
  type Decision,
  keptRingAddress,
  type SlotRow,
} from '@skep/control-api/decisions';
import { ProcessDirectories, ProcessLauncher } from '@skep/control-api/launchers';
import { currentBuild } from '../../../tools/current-build.ts';
import { freePort } from '../../setup/free-port.ts';

// The control API runs from its sources here, but it still needs the agent and the pages of the build.
const source = `export const builtFile = (name) => ${JSON.stringify(`${await currentBuild()}/`)} + name;`;
registerHooks({
  load: (url, context, next) =>
    url.endsWith('/built-file.ts') ? { format: 'module', source, shortCircuit: true } : next(url, context),
});

const MAX_GENERATIONS = 200;
/** Health checks are always served on 127.0.0.1, so each generation needs a different port. */
const healthPorts = await Promise.all(Array.from({ length: MAX_GENERATIONS }, () => freePort()));

const { stop } = ProcessLauncher.prototype;
ProcessLauncher.prototype.stop = async function (machine, options) {
  const running = await this.list(machine.clusterUid);
  const pid = running.find((each) => each.machine.token === machine.token)?.name;
  if (pid === undefined || !isPaused(pid)) await stop.call(this, machine, options);
};

function isPaused(pid: string): boolean {
  try {
    return /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

const { data } = ProcessDirectories.prototype;
ProcessDirectories.prototype.data = function (machine: Parameters<typeof data>[0] & { generation?: number }) {
  const { generation = 1 } = machine;
  const places = data.call(this, machine);
  return generation === 1 ? places : { ...places, own: join(this.slot(machine), `data-${generation}`) };
};

const { transact } = Clusters.prototype;
Clusters.prototype.transact = function (record, decide) {
  return transact.call(this, record, (state: ClusterState, now: number) =>
    withNewAddresses(state, decide(state, now)),
  ) as never;
};

/** Rewrites a decision so that each slot with a new generation also gets a new address. */
function withNewAddresses<A>(state: ClusterState, decision: Decision<A>): Decision<A> {
  const moved = new Map<string, SlotRow>();
  const changes = decision.changes?.map((change): Change => {
    if (change.table !== 'slots' || change.value === undefined) return change;
    const slot = change.value;
    if (slot.generation <= (state.slots.get(slot.slot)?.generation ?? slot.generation)) return change;
    const value = { ...slot, addresses: nextAddresses(slot) };
    moved.set(slot.slot, value);
    return { ...change, value };
  });
  if (changes === undefined || moved.size === 0) return decision;
  return {
    ...decision,
    changes: changes.map((change): Change => {
      if (change.table !== 'ring' || change.value === undefined) return change;
      const members = change.value.members.map((member) => {
        const slot = moved.get(member.slot);
        return slot === undefined ? member : { ...member, ...keptRingAddress(slot.addresses) };
      });
      return { ...change, value: { ...change.value, members } };
    }),
  };
}

function nextAddresses({ addresses, generation }: SlotRow): SlotRow['addresses'] {
  const healthPort = healthPorts.pop();
  if (healthPort === undefined) throw new Error(`more than ${MAX_GENERATIONS} machines were replaced`);
  return { ...addresses, listen: { ...addresses.listen, host: `127.0.1.${generation}` }, healthPort };
}
