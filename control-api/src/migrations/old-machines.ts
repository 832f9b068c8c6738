/** Keeps the control API away from machines whose agents are too old for it. The release that has started them can go on. */
import { BASE_FORMAT, describeTooOld, isTooOld } from '@skep/contract';
import { shortList } from '@skep/contract/words';
import { ClusterRecord } from '../clusters/cluster-record.ts';
import { readNameRow } from '../clusters/stored-rows.ts';
import { machineKey } from '../decisions/state/rows.ts';
import type { Launcher } from '../ports/launcher.ts';
import { type Row, type Store, StoreError } from '../ports/store.ts';

/** Rejects with `StoreError` if such a machine of the cluster runs. It writes nothing. */
export async function refuseOldMachines(
  { store, launcher }: { readonly store: Store; readonly launcher: Pick<Launcher, 'list'> },
  nameRow: Row,
): Promise<void> {
  const { uid, format } = readNameRow(nameRow);
  const machines = (await store.list(`${ClusterRecord.prefix(uid)}machines/`)).map(({ value }) =>
    Object(value),
  );
  // The rows of 0.1.0 have no `agent`, and only a machine that has joined has a token.
  const old = machines.filter(
    ({ gone, tokenSha256, agent }) =>
      format < BASE_FORMAT || (!gone && tokenSha256 && (agent === undefined || isTooOld(agent.version))),
  );
  // An ordinary start must not depend on an answer of the runner.
  if (old.length === 0) return;
  const keys = new Set(old.map(({ slot, generation }) => machineKey(slot, generation)));
  const running = (await launcher.list(uid))
    .filter(({ machine }) => keys.has(machineKey(machine.slot, machine.generation)))
    .map(({ machine }) => machine.slot);
  if (running.length === 0) return;
  const cluster = nameRow.key.split('/').at(-1);
  throw new StoreError(describeTooOld(`${shortList(running.sort())} of ${cluster}`));
}
