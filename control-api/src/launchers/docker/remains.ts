/** Removes Docker objects by label, including objects that a dead control API left behind. */
import { deleteDisks } from '@skep/contract';
import { DockerDisks } from './disks.ts';
import { DockerEngine } from './engine.ts';
import { diskNamesOf, type Labels, labels } from './naming.ts';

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
