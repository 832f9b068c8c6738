/**
 * The disks of programs on the process runner. Each is a folder `disks/<id>/` beside the folder of the machines:
 * - `disk.json` says whose disk it is.
 * - `machine.json` names the latest machine that has got it.
 * - `replaced` exists if its node has got another disk.
 * - `data/` has the files, unless the program has its own user.
 */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  type Approved,
  Disk,
  type DiskFilter,
  type DiskStore,
  type Format,
  parseStored,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { isAlive } from '@skep/host/process-identity';
import * as z from 'zod';
import { diskFor, type LaunchRequest, newDiskId, withSlotHost } from '../../ports/launcher.ts';
import { type DataPlaces, entries, type MachineName, ProcessDirectories } from './directories.ts';

const diskFormat = {
  schema: Disk.pick({
    deployment: true,
    cluster: true,
    slot: true,
    createdAtMs: true,
    createdBy: true,
    address: true,
    project: true,
  }),
  remedy: 'Restore it, or move its folder away. The disk’s files are in that folder.',
};
const machineFormat = {
  schema: z.object({ clusterUid: z.string(), slot: z.string(), generation: z.int(), attempt: z.int() }),
  remedy: 'Make sure that no program uses this disk, and delete the file.',
};
/** `disk.json` gets this name first, so that no launch takes a disk whose deletion has begun. */
const DELETING = 'deleting.json';
const REPLACED = 'replaced';

/** The methods throw `UnreadableData` for a newer or damaged file. */
export class ProcessDisks implements DiskStore {
  readonly #root: string;
  readonly #machines: ProcessDirectories;

  constructor(machinesDirectory: string) {
    this.#root = join(dirname(machinesDirectory), 'disks');
    this.#machines = new ProcessDirectories(machinesDirectory);
  }

  async list({ cluster, slot }: DiskFilter = {}): Promise<readonly Disk[]> {
    // Each launch looks for its disk, and must not read the files of hundreds of others.
    const ids = entries(this.#root).filter((id) => slot === undefined || id.includes(`-${slot}-`));
    return ids
      .flatMap((id) => this.#read(id) ?? [])
      .filter((disk) => disk.cluster === (cluster ?? disk.cluster) && disk.slot === (slot ?? disk.slot));
  }

  #read(id: string): Disk | undefined {
    const own = this.#json(id, 'disk.json', diskFormat);
    const known = own ?? this.#json(id, DELETING, diskFormat);
    if (known === undefined) return undefined;
    const latest = this.#latestMachine(id);
    const claim = latest && this.#machines.readClaim(latest);
    const machine = typeof claim === 'object' && isAlive(claim) ? String(claim.pid) : undefined;
    const places = this.placesOf({ id, slot: known.slot });
    const folder = [places.ofUser, places.own].find((path) => existsSync(path));
    const unlessDeleting = machine === undefined ? 'unused' : 'in-use';
    return defined({
      ...known,
      id,
      state: own === undefined ? 'deleting' : unlessDeleting,
      assignment: existsSync(join(this.#root, id, REPLACED)) ? 'replaced' : undefined,
      machine,
      mayHaveData: true,
      folder,
      damage: folder === undefined ? `The disk ${id} no longer has its folder.` : undefined,
    } as const);
  }

  /** Finds or creates the disk of a machine that has not started, and records that the machine has it. Rejects with `LaunchError`. */
  async provide(request: LaunchRequest, nowMs: number): Promise<DataPlaces> {
    const { machine, config } = request;
    const { slot } = machine;
    const found = diskFor(request, await this.list({ cluster: config.cluster, slot }));
    const id = found?.id ?? newDiskId(request);
    const places = this.placesOf({ id, slot });
    if (found === undefined) {
      await mkdir(places.own, { recursive: true, mode: 0o700 });
      await this.record(id, {
        cluster: config.cluster,
        slot,
        createdAtMs: nowMs,
        createdBy: machine.clusterUid,
        address: withSlotHost(config).listen,
        project: request.disk!.project,
      });
    }
    await this.#write(id, 'machine.json', machine);
    return places;
  }

  /** Says whose disk a folder is. */
  record(id: string, names: Omit<z.infer<typeof diskFormat.schema>, 'deployment'>): Promise<void> {
    return this.#write(id, 'disk.json', { deployment: dirname(this.#root), ...names });
  }

  setAside({ id }: Disk): Promise<void> {
    return this.#write(id, REPLACED, {});
  }

  async delete(disk: Approved<Disk>): Promise<void> {
    const folder = join(this.#root, disk.id);
    if (existsSync(join(folder, 'disk.json')))
      await rename(join(folder, 'disk.json'), join(folder, DELETING));
    // The record goes last, so that an interrupted deletion stays in the list.
    for (const path of [...Object.values(this.placesOf(disk)), folder])
      await rm(path, { recursive: true, force: true });
  }

  /** Removes the links to the disks that a cluster has had. The next launch makes each again. */
  async unlinkAll(clusterUid: string): Promise<void> {
    for (const disk of await this.list())
      if (this.#latestMachine(disk.id)?.clusterUid === clusterUid)
        await rm(this.placesOf(disk).link, { force: true });
  }

  /** The paths depend only on the disk, because a program may keep them in its data. A reboot may empty /tmp, and only root can switch users. */
  placesOf({ id, slot }: Pick<Disk, 'id' | 'slot'>): DataPlaces {
    const name = `skep-${id.slice(-8)}-${slot}`;
    return { own: join(this.#root, id, 'data'), link: `/tmp/${name}`, ofUser: `/var/lib/${name}` };
  }

  #latestMachine(id: string): MachineName | undefined {
    return this.#json(id, 'machine.json', machineFormat);
  }

  #json<T>(id: string, name: string, format: Format<T>): T | undefined {
    const path = join(this.#root, id, name);
    return existsSync(path) ? parseStored(format, readFileSync(path, 'utf8'), path) : undefined;
  }

  async #write(id: string, name: string, value: object): Promise<void> {
    const path = join(this.#root, id, name);
    await writeFile(`${path}.new`, `${JSON.stringify(value, null, 2)}\n`, { mode: 0o600, flush: true });
    await rename(`${path}.new`, path);
  }
}
