/** Removes Docker objects by label, including objects that a dead control API left behind. */
import { BUILD_REPOSITORY, deleteDisks, PROGRAM_CONTAINER } from '@skep/contract';
import type { MachineRef } from '../../ports/launcher.ts';
import { foldersOfMachine } from './containers.ts';
import { DockerDisks } from './disks.ts';
import { DockerEngine, isAlive } from './engine.ts';
import { containerName, diskNamesOf, type Labels, labels } from './naming.ts';

/** Removes all containers, volumes and networks with these labels, except for the disks of programs. Can fail partway with `EngineError`. */
export async function removeLabelled(engine: DockerEngine, withLabels: Labels): Promise<void> {
  const containers = await engine.containers(withLabels);
  await Promise.all(containers.map(({ id }) => engine.remove(id, { force: true })));
  const [volumes, networks] = await Promise.all([engine.volumes(withLabels), engine.networks(withLabels)]);
  const removals = [
    ...volumes.filter((volume) => !diskNamesOf(volume.labels)).map(({ name }) => engine.removeVolume(name)),
    ...networks.map(({ id }) =>
      engine.removeNetwork(id).catch(async () => {
        await engine.freeLeakedAddresses(id);
        await engine.removeNetwork(id);
      }),
    ),
  ];
  // Finish all removals before reporting a failure, so that the caller sees only the objects that remain.
  await Promise.allSettled(removals);
  await Promise.all(removals);
}

/** Removes the containers of an ended machine. Its volumes and its built image go too, unless something else needs them. */
export async function removeMachine(
  engine: DockerEngine,
  machine: MachineRef,
  ofSlot: Labels,
  keptBuilds: readonly string[],
): Promise<void> {
  const name = containerName(machine);
  const agent = await engine.find(name);
  if (agent === undefined || isAlive(agent.state)) return;
  const program = await engine.find(`${name}-${PROGRAM_CONTAINER}`);
  // An ended machine of 0.1.0 may have the only copy of its data in a `VOLUME` of the image.
  for (const { id } of await engine.containers({ [labels.companionOf]: name }))
    await engine.remove(id, { keepsVolumes: id === program?.id });
  const tags = program ? await engine.tagsOf(program.imageId) : [];
  const isOld = (tag: string) => tag.startsWith(`${BUILD_REPOSITORY}:`) && !keptBuilds.includes(tag);
  if (tags.every(isOld)) for (const tag of tags) await engine.removeImage(tag);
  await engine.remove(agent.id);
  for (const folder of foldersOfMachine) await engine.removeVolume(`${name}-${folder}`);
  const used = new Set((await engine.containers(ofSlot)).flatMap(({ volumes }) => volumes));
  for (const volume of await engine.volumes(ofSlot))
    if (!used.has(volume.name) && !diskNamesOf(volume.labels)) await engine.removeVolume(volume.name);
}

/** Removes the objects of every control API whose owner ID (SKEP_DOCKER_OWNER) matches, and the disks of its rehearsals. */
export async function removeRemains(
  matchesOwner: (owner: string) => boolean,
  socketPath?: string,
): Promise<void> {
  const engine = new DockerEngine(socketPath === undefined ? {} : { socketPath });
  const ofRehearsals = await engine.volumes({ [labels.endsWithRun]: 'true' });
  const made = [...(await engine.containers()), ...(await engine.networks()), ...ofRehearsals];
  const owners = new Set(made.flatMap(({ labels: found }) => found[labels.owner] ?? []));
  for (const owner of owners) {
    if (!matchesOwner(owner)) continue;
    await removeLabelled(engine, { [labels.owner]: owner });
    const store = new DockerDisks({ engine }, { owner });
    const disks = (await store.list()).filter(({ id }) => ofRehearsals.some(({ name }) => name === id));
    await deleteDisks(store, disks, { isRequested: true });
  }
}
