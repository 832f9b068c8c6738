/** The disks of programs on Docker. Each is a volume, whose labels say whose disk it is. */
import type { Approved, Disk, DiskFilter, DiskStore } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { diskFor, type LaunchRequest, newDiskId, slotPorts } from '../../ports/launcher.ts';
import { type DockerEngine, isAlive } from './engine.ts';
import { diskLabels, diskNamesOf, diskSelector, labels, shortId } from './naming.ts';

/** The labels of a volume cannot change, so an empty volume with this name marks a replaced disk. */
const markOf = (id: string) => `${id}-replaced`;

/** The methods reject with `EngineError`. */
export class DockerDisks implements DiskStore {
  readonly #engine: DockerEngine;
  readonly #owner: string;

  constructor({ engine }: { engine: DockerEngine }, { owner }: { owner: string }) {
    this.#engine = engine;
    this.#owner = owner;
  }

  async list(which: DiskFilter = {}): Promise<readonly Disk[]> {
    const volumes = await this.#engine.volumes(diskSelector(this.#owner, which));
    if (!volumes.some((volume) => diskNamesOf(volume.labels))) return [];
    // A container that Skep has not started would be a second writer too.
    const running = (await this.#engine.containers()).filter(({ state }) => isAlive(state));
    return volumes.flatMap(({ name, labels: own, createdAtMs }) => {
      const names = diskNamesOf(own);
      if (names === undefined) return [];
      const users = running.filter((container) => container.volumes.includes(name));
      const user = users.find((container) => labels.programDisk in container.labels) ?? users[0];
      const host = own[labels.address];
      return defined({
        ...names,
        id: name,
        state: user ? 'in-use' : 'unused',
        assignment: volumes.some((other) => other.name === markOf(name)) ? 'replaced' : undefined,
        machine: user && shortId(user.id),
        createdAtMs,
        mayHaveData: true,
        address: host === undefined ? undefined : { host, ...slotPorts.listen },
        project: own[labels.project],
      } as const);
    });
  }

  /** Finds or creates the volume for a machine that has no container yet, and returns its name. Also rejects with `LaunchError`. */
  async provide(request: LaunchRequest): Promise<string> {
    const { machine, config, disk } = request;
    const found = diskFor(request, await this.list({ cluster: config.cluster, slot: machine.slot }));
    if (found !== undefined) return found.id;
    const id = newDiskId(request);
    const more = defined({
      [labels.address]: config.listen.host,
      [labels.project]: disk!.project,
      [labels.endsWithRun]: disk!.endsWithRun && 'true',
    });
    await this.#engine.createVolume(id, {
      ...diskLabels(this.#owner, { ...request.machine, cluster: request.config.cluster }),
      ...more,
    });
    return id;
  }

  /** Docker removes no volume that an exited container has mounted, so Skep's old containers and their logs go too. */
  async delete({ id }: Approved<Disk>): Promise<void> {
    for (const container of await this.#engine.containers({ [labels.owner]: this.#owner }))
      if (container.volumes.includes(id) && !isAlive(container.state))
        await this.#engine.remove(container.id);
    await this.#engine.removeVolume(id);
    await this.#engine.removeVolume(markOf(id));
  }

  setAside({ id, cluster, slot }: Disk): Promise<void> {
    return this.#engine.createVolume(markOf(id), diskSelector(this.#owner, { cluster, slot }));
  }
}
