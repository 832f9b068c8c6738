import { join } from 'node:path';
import { chooseShaping, deleteDisks, type NodeView, plannedCluster, runnerAbilities } from '@skep/contract';
import { networkOfProcess } from '@skep/control-api/process-access';
import type { Clock } from '@skep/host';
import { identifyProcess, isAlive, type ProcessIdentity, signalProcess } from '@skep/host/process-identity';
import { sleep } from '@skep/host/timing';
import {
  computerProblems,
  describeRemedy,
  downloadLimitNeed,
  installing,
  namespaceNeeds,
  USE_THE_CONTAINER,
} from '@skep/linux/computer';
import { stateDirectory } from '../../basics/state-directory.ts';
import { localPlatform } from '../interface/platform.ts';
import { after, type Requirement, succeeds } from '../interface/requirement.ts';
import { localRunner } from '../shared/local/local-runner.ts';
import type { OwnMachines } from '../shared/local/own-machines.ts';

/** Skep creates missing folders, so the nearest existing one must be writable. */
const CAN_WRITE = `p=$1; while [ ! -e "$p" ]; do p=\${p%/*}; p=\${p:-/}; done; [ -d "$p" ] && [ -w "$p" ]`;

const stateFolder: Requirement = {
  name: 'a writable state folder',
  fix: 'export SKEP_STATE="$PWD/skep-state"',
  check: (env, signal) => succeeds(CAN_WRITE, stateDirectory(env))(env, signal),
};

function systemRequirements(): Requirement[] {
  if (process.platform !== 'linux') {
    const onlyFor = 'programs, other clients, attacks and the field `network`';
    return [{ name: 'Linux', onlyFor, advice: USE_THE_CONTAINER, check: async () => ({ state: 'missing' }) }];
  }
  const checks = namespaceNeeds.map(({ script }) => succeeds(script));
  const forShaping = namespaceNeeds.map(({ name, remedy }, index) => ({
    name,
    onlyFor: 'NAT, and network faults for programs and other clients',
    ...remedy(),
    check: after(checks.slice(0, index), checks[index]!),
  }));
  const { name, script, remedy } = downloadLimitNeed;
  const onlyFor = 'download limits with kernel shaping';
  return [...forShaping, { name, onlyFor, ...remedy(), check: after(checks, succeeds(script)) }];
}

const abilities = { ...runnerAbilities.process, ...computerProblems };

export const processRunner = localRunner({
  name: 'process',
  nodeIs: 'a process',
  requirements: () => [stateFolder, ...systemRequirements()],
  platform: () => localPlatform,
  choice: () => ({ name: 'process' }),
  async disks({ env }) {
    const { ProcessDisks } = await import('@skep/control-api/disks/process');
    return new ProcessDisks(join(stateDirectory(env), 'control-api', 'machines'));
  },
  abilities,
  countSharedAgents: ({ plan, programs }) =>
    chooseShaping(plannedCluster(plan), abilities) === 'kernel' ? programs : 0,
  software: {
    clientPlace: () => ({
      shell: ['sh'],
      advice: (packages) => `A client is not installed. ${describeRemedy(installing(packages))}`,
    }),
  },
  async forward({ machine }, _, { local, remote }) {
    const { enter, host } = networkOfProcess(machine);
    // Without its own network, a node shares 127.0.0.1 with the forwarded port, which must not lead to itself.
    const hosts = host === undefined ? undefined : [host, local === remote ? '::1' : '127.0.0.1'];
    return { node: [...enter, process.execPath], hosts };
  },
  ownMachines: (clock) => new OwnProcesses(clock),
});

const GONE_MS = 2_000;

class OwnProcesses implements OwnMachines {
  readonly environment = {};
  readonly #clock: Clock;
  readonly #processes = new Map<number, ProcessIdentity>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async prepare(): Promise<void> {}

  remember(nodes: readonly NodeView[]): void {
    for (const { machine } of nodes) {
      const pid = Number(machine);
      if (!(pid > 1) || this.#processes.has(pid)) continue;
      const identity = identifyProcess(pid);
      if (identity !== undefined) this.#processes.set(pid, identity);
    }
  }

  async endAll(): Promise<void> {
    const processes = [...this.#processes.values()];
    for (const machine of processes) signalProcess(machine, 'SIGKILL');
    const giveUpAt = this.#clock.now() + GONE_MS;
    const never = new AbortController().signal;
    while (processes.some(isAlive) && this.#clock.now() < giveUpAt) await sleep(this.#clock, 20, never);
  }

  /** The data of a program with its own user lies outside the state directory. */
  async removeDisks(stateDirectory: string): Promise<void> {
    const { ProcessDisks } = await import('@skep/control-api/disks/process');
    const store = new ProcessDisks(join(stateDirectory, 'machines'));
    await deleteDisks(store, await store.list(), { isRequested: true });
  }
}
