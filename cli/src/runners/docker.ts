import { randomBytes } from 'node:crypto';
import { identifyProcess, isAlive } from '@skep/p2p-core/process-identity';
import { exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { version } from '../version.ts';
import { localRunner } from './local.ts';
import type { OwnMachines } from './own-machines.ts';

export const defaultImage = `skep:${version}`;

export const dockerRunner = localRunner({
  name: 'docker',
  nodeIs: 'a container',
  up: ({ image = defaultImage }, content) => ({ name: 'docker', image, content: [...content] }),
  ownMachines: () => new OwnContainers(),
});

const ownerPattern = /^command\.(\d+)\.(\d+)\.[0-9a-f]+$/;

/** They carry the name of the command, which says of what process it is. */
class OwnContainers implements OwnMachines {
  readonly #owner: string;

  constructor() {
    const self = identifyProcess(process.pid);
    this.#owner = `command.${self?.pid}.${self?.startTime}.${randomBytes(4).toString('hex')}`;
  }

  get environment() {
    return { SKEP_DOCKER_OWNER: this.#owner };
  }

  prepare(): Promise<void> {
    return removeRemains((owner) => {
      const [, pid, startTime] = ownerPattern.exec(owner) ?? [];
      return startTime !== undefined && !isAlive({ pid: Number(pid), startTime });
    });
  }

  /** By their labels they are found without. */
  remember(): void {}

  endAll(): Promise<void> {
    return removeRemains((owner) => owner === this.#owner);
  }
}

/** What speaks to an engine is loaded only where there is one to speak to. */
async function removeRemains(isMeant: (owner: string) => boolean): Promise<void> {
  const remains = await import('@skep/control-api/docker-remains');
  try {
    await remains.removeRemains(isMeant);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new CliError('engine', exitCodes.machine, `${why.slice(0, 1).toUpperCase()}${why.slice(1)}.`, {
      cause: error,
    });
  }
}
