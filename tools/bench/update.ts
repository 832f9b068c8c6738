/** Measures rolling updates at EC2's estimated speeds, in simulated time. The results depend only on the options. */
import { parseArgs } from 'node:util';
import { isUpdating, runnerAbilities } from '@skep/contract';
import { type Launcher, slotPorts } from '@skep/control-api';
import { updateView } from '@skep/control-api/decisions';
import type { Address } from '@skep/host';
import { fromHex } from '@skep/host/bytes';
import { createDht } from '@skep/p2p-core/discovery/dht';
import { fleetPresets, hasCopy, simulate, updateInvariants } from '@skep/sim';
import { printRows } from './measure.ts';
import { updatePrograms } from './update-programs.ts';

const GOAL_MINUTES = 40;
const LOOKUP_INTERVAL_MS = 2_000;
/** As `INSTANCE_JOIN_MS` in server/src/runner.ts. */
const JOIN_TIMEOUT_MS = 300_000;

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '100' },
    programs: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    json: { type: 'boolean', default: false },
  },
});
const bootstrap = [1, 2, 3].map((number) => ({ host: `10.100.${number}.1`, ...slotPorts.listen }));
/** As on AWS, a bootstrap slot keeps its address, and each machine of a peer gets its own. */
const allocate: Launcher['allocate'] = async (_count, _taken, { slots }) =>
  slots.map((_, index) => ({ ...slotPorts, listen: bootstrap[index] ?? slotPorts.listen }));
const { minReadyMs, startMs } = runnerAbilities.aws!;
const simulation = await simulate({
  seed: Number(values.seed),
  cluster: { bootstrap: bootstrap.length, peers: Number(values.peers) + 1 },
  fleet: { ...fleetPresets.aws, updates: { minReadyMs: minReadyMs!, startMs: startMs! } },
  control: { joinTimeoutMs: JOIN_TIMEOUT_MS },
  // A simulated launch lasts until its machine has booted. EC2 answers earlier, so boots do not wait for each other.
  hooks: () => ({ launcher: (launcher) => Object.assign(launcher, { allocate, maxConcurrency: Infinity }) }),
  invariants: updateInvariants(),
});
const { world, fleet, ledger, client, spec } = simulation.cluster;
const file = await simulation.share({ sizeBytes: 2 ** 20 });
await file.spread();
// The extra peer was the seed. It leaves, because its next machine would expect the file on an empty disk.
await world.complete(client.removeNode({ params: { cluster: spec.name, slot: 'peer-1' } }));
await simulation.until(() => !ledger.slots.has('peer-1'));

/** Whether a new client, which knows only the bootstrap nodes, finds a running peer that has the file. */
async function findsFile(index: number): Promise<boolean> {
  const host = world.createHost({ address: `10.${101 + (index >> 8)}.${index & 255}.1` });
  const local = { host: host.address, ...slotPorts.listen };
  const dht = await createDht({ host }, { local, bootstrap, readOnly: true });
  const peers: Address[] = [];
  await new Promise((resolve) =>
    dht.findPeers(fromHex(file.infoHash)!, (more) => peers.push(...more), resolve),
  );
  host.crash();
  return fleet
    .living()
    .some((machine) => peers.some((peer) => peer.host === machine.address) && hasCopy(machine, file));
}

fleet.image += 1;
await world.complete(client.startUpdate({ params: { cluster: spec.name }, body: {} }));
const lookups: Promise<boolean>[] = [];
while (isUpdating(ledger.update)) {
  lookups.push(findsFile(lookups.length));
  await simulation.pass(LOOKUP_INTERVAL_MS);
}
const failedLookups = (await world.complete(Promise.all(lookups))).filter((found) => !found).length;
const { state, message, done, startedAtMs, endedAtMs } = updateView(ledger.update!);
const seconds = (endedAtMs! - startedAtMs) / 1_000;
if (message !== undefined) console.error(message);
const ofSwarm = {
  update: 'new machines for a swarm',
  state,
  nodes: done.length,
  launched: done.length,
  seconds,
};
const ofPrograms = await updatePrograms(Number(values.programs));
const noLookups = { lookups: 0, failedLookups: 0 };
printRows(
  [
    { ...ofSwarm, lookups: lookups.length, failedLookups },
    ...ofPrograms.map((row) => ({ ...row, ...noLookups })),
  ],
  values.json,
);
if (state !== 'complete' || seconds >= GOAL_MINUTES * 60 || failedLookups > 0) process.exitCode = 1;
