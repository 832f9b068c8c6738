import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { runnerAbilities } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { containerName } from '@skep/control-api/container-names';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { version } from '@skep/host/version';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { readOrEmpty } from '../../basics/private-files.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { localPlatform } from '../interface/platform.ts';
import { localRunner } from '../shared/local/local-runner.ts';
import type { OwnMachines } from '../shared/local/own-machines.ts';
import { engineRequirements, usableEngine } from './engine.ts';

export const DEFAULT_IMAGE = `skep:${version}`;

export const dockerRunner = localRunner({
  name: 'docker',
  nodeIs: 'a container',
  abilities: runnerAbilities.docker!,
  requirements: ({ image = DEFAULT_IMAGE }) => engineRequirements(image),
  platform: (context) => ({
    ...localPlatform,
    async buildImage(source, architecture) {
      const { buildLocally } = await import('../shared/docker-build.ts');
      const { image } = await buildLocally(context, source, architecture);
      return { image };
    },
  }),
  choice: ({ image = DEFAULT_IMAGE }, content) => ({
    name: 'docker',
    image,
    dockerHost: usableEngine(),
    content: [...content],
  }),
  async disks({ env }, _, { dockerHost = usableEngine() } = { name: 'docker' }) {
    const { DockerDisks } = await import('@skep/control-api/disks/docker');
    const { DockerEngine } = await import('@skep/control-api/launchers/docker-engine');
    const socketPath = socketOf(dockerHost);
    const engine = new DockerEngine(socketPath === undefined ? {} : { socketPath });
    const owner = readOrEmpty(join(stateDirectory(env), 'control-api', 'docker-owner')).trim() || 'none';
    const store = new DockerDisks({ engine }, { owner });
    return {
      list: (which) => store.list(which).catch(rethrow),
      delete: (disk) => store.delete(disk).catch(rethrow),
    };
  },
  software: {
    clientPlace: ({ image = DEFAULT_IMAGE }) => ({
      shell: [
        'docker',
        '--host',
        usableEngine(),
        'run',
        '--rm',
        '--pull=never',
        '--network=none',
        '--',
        image,
        'sh',
      ],
      advice: (packages) =>
        `The image ${image} lacks ${packages}. Run ` +
        '`docker build --build-arg CLIENTS=1 -t skep:clients .`, then use --image skep:clients.',
    }),
    images: {
      // The runner reports other failures itself, such as an engine that does not respond.
      isMissing: (image) => /no such image/i.test(String(inspect(image).stderr)),
      idOf: (image = DEFAULT_IMAGE) => String(inspect(image).stdout ?? '').trim(),
    },
  },
  // The agent's container has Node, and shares its network with that of an image.
  forward: async (node, { dockerHost = usableEngine() }) => ({
    node: ['docker', '--host', dockerHost, 'exec', '-i', containerName(node), 'node'],
  }),
  ownMachines: () => new OwnContainers(),
});

const inspect = (image: string) =>
  spawnSync('docker', ['--host', usableEngine(), 'image', 'inspect', '--format={{.Id}}', '--', image]);

const ownerPattern = /^command\.(\d+)\.(\d+)\.[0-9a-f]+$/;

/**
 * Labels containers with this process's identity. If this process is killed, a later command uses the labels
 * to remove them.
 */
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

  /** Does nothing. `endAll` finds the containers by their labels, so it needs no list of nodes. */
  remember(): void {}

  endAll(): Promise<void> {
    return removeRemains((owner) => owner === this.#owner);
  }
}

/** Imports the Docker client on demand, so that other runners do not load it. */
async function removeRemains(matches: (owner: string) => boolean): Promise<void> {
  const remains = await import('@skep/control-api/docker-remains');
  await remains.removeRemains(matches, socketOf(usableEngine())).catch(rethrow);
}

const socketOf = (dockerHost: string) => /^unix:\/\/(.+)/.exec(dockerHost)?.[1];

/** Turns an error of the engine into a `CliError`. */
function rethrow(error: unknown): never {
  const why = messageOf(error);
  throw new CliError('engine', exitCodes.machine, `${why.slice(0, 1).toUpperCase()}${why.slice(1)}.`, {
    cause: error,
  });
}
