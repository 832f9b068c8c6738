/**
 * A companion is a container beside the agent's, such as the user's image. It shares the agent's network and
 * process namespaces. The kernel therefore kills it when the agent's container ends, even if Skep has crashed.
 */
import type { ContainerCreateOptions } from 'dockerode';
import { LaunchError, type MachineRef } from '../../ports/launcher.ts';
import type { DockerEngine } from './engine.ts';
import { containerName, labels } from './naming.ts';

export interface Companion {
  /** The end of the container's name. */
  readonly name: string;
  /** Settings without labels and namespaces. */
  readonly container: ContainerCreateOptions;
}

/** Starts the companions of a running machine. Idempotent. */
export async function startCompanions(
  engine: DockerEngine,
  { owner, machine }: { owner: string; machine: MachineRef },
  companions: readonly Companion[],
): Promise<void> {
  const agent = containerName(machine);
  const namespaces = { NetworkMode: `container:${agent}`, PidMode: `container:${agent}` };
  for (const { name, container } of companions) {
    await engine.create(`${agent}-${name}`, {
      ...container,
      Labels: { [labels.owner]: owner, [labels.cluster]: machine.clusterUid, [labels.companionOf]: agent },
      Healthcheck: { Test: ['NONE'] },
      HostConfig: { ...container.HostConfig, ...namespaces },
    });
    const found = await engine.find(`${agent}-${name}`);
    if (found?.state === 'created') await engine.start(found.id);
  }
}

/** Runs the container that creates the folders of the image's `VOLUME`s. Call it before the agent starts. Rejects with `LaunchError`. */
export async function prepareVolumes(
  engine: DockerEngine,
  { owner, machine }: { owner: string; machine: MachineRef },
  container: ContainerCreateOptions,
): Promise<void> {
  const name = `${containerName(machine)}-volumes`;
  await engine.create(name, {
    ...container,
    Labels: { [labels.owner]: owner, [labels.cluster]: machine.clusterUid },
    Healthcheck: { Test: ['NONE'] },
    HostConfig: { ...container.HostConfig, NetworkMode: 'none' },
  });
  await engine.start(name);
  const problem = (await engine.wait(name)) === 0 ? undefined : await engine.logs(name, 300);
  await engine.remove(name);
  if (problem !== undefined)
    throw new LaunchError(
      'refused',
      `Skep cannot put the VOLUMEs of the image on the disk: ${problem.trim()}`,
    );
}

/** Applies an action to those of a machine's companions that are in a state. */
export async function forCompanions(
  engine: DockerEngine,
  machine: MachineRef,
  state: 'running' | 'paused',
  action: 'pause' | 'resume' | 'kill',
): Promise<void> {
  const found = await engine.containers({ [labels.companionOf]: containerName(machine) });
  await Promise.all(found.filter((each) => each.state === state).map(({ id }) => engine[action](id)));
}
