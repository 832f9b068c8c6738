/**
 * Finds, creates, grows and attaches the volume of a slot. Nothing ever detaches one: the end of its instance does that, and so a volume
 * cannot have two writers. `launches/agreement.ts` has the protocol with teardown.
 */
import {
  chooseDisk,
  currentDisks,
  type Disk,
  type DiskPreparation,
  type MachineOrder,
  tableKeys,
  type Volume,
} from '@skep/contract';
import type { EbsDisk } from '@skep/control-api/disks/aws';
import type { Clock, Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { mapLimit, sleep } from '@skep/host/timing';
import type { NewVolume, Volumes } from '../ec2/volumes.ts';
import { type LaunchAgreements, MARGIN_MS, mayStillAppear } from '../launches/agreement.ts';

export interface DiskComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly agreements: LaunchAgreements;
  readonly volumes: Volumes;
}

/** Why a launch cannot go on. See `LaunchOutcome`. */
interface NoDisk {
  readonly outcome: 'called-off' | 'refused' | 'not-launched';
  readonly message: string;
}

export interface ProvidedDisk {
  readonly volume: Volume;
  /** Whether the volume may have data, so that the instance must not format it. */
  readonly isUsed: boolean;
}

const CREATE_TIMEOUT_MS = 12_000;
/** EBS usually needs a few seconds until a new size takes effect. */
const GROW_TIMEOUT_MS = 60_000;
const POLL_MS = 2_000;
/** EC2 throttles CreateVolume after a burst of 100 calls. */
const MAX_PREPARATIONS = 20;

const KEY_ADVICE =
  'Check that the KMS key (volumeKey) is enabled, and that its policy admits the deploy function.';
const errorText = ({ name, message }: Error) => `${name}: ${message.replace(/\.?$/, '.')}`;

function outcomeOf({ problem, isTemporary }: { problem: string; isTemporary?: true }): NoDisk {
  return { outcome: isTemporary ? 'not-launched' : 'refused', message: problem };
}

export class Disks {
  readonly #components: DiskComponents;

  constructor(components: DiskComponents) {
    this.#components = components;
  }

  /** Returns the volume with the names of the order's cluster and slot. Creates it in `zone` if there is none. */
  async provide(order: MachineOrder, zone: string): Promise<ProvidedDisk | NoDisk> {
    const { agreements, clock, random, volumes } = this.#components;
    const { machine, config } = order;
    const { slot, generation } = machine;
    for (;;) {
      const launch = await agreements.read(tableKeys.launch(machine));
      const { row, version } = await agreements.readDisk(tableKeys.disk(machine));
      const isBeforeLaunch = launch === undefined || launch.row.state === 'not-made';
      const nowMs = clock.wallTime();
      const listed = currentDisks(await volumes.list({ cluster: config.cluster, slot }));
      const isOwnCreation = row.state === 'creating' && row.generation === generation;
      const isOthersCreation = !isOwnCreation && mayStillAppear(row, listed, nowMs);
      if (listed.some(({ isCreating }) => isCreating))
        return failure('not-launched', slot, 'EBS is still creating it');
      // The volume of an earlier generation may still appear, and would then be a second one.
      if (listed.length === 0 && isOthersCreation) {
        await sleep(clock, POLL_MS);
        continue;
      }
      // After its launch, the machine's own instance may have the volume.
      const found = isBeforeLaunch ? listed : listed.map((each) => ({ ...each, machine: undefined }));
      const choice = chooseDisk(slot, order.disk!, found);
      if ('problem' in choice) return outcomeOf(choice);
      if (choice.disk !== undefined) return this.#use(choice.disk, order, zone, isBeforeLaunch);

      if (!isBeforeLaunch || (await agreements.isClosed(machine.clusterUid)))
        return { outcome: 'called-off', message: `The launch of ${slot} was cancelled.` };
      const creating = {
        state: 'creating',
        generation,
        token: isOwnCreation ? row.token : toHex(random.bytes(16)),
        untilMs: clock.wallTime() + CREATE_TIMEOUT_MS,
      } as const;
      if (!(await agreements.allowDisk(machine, { disk: version, launch: launch?.version ?? 0 }, creating)))
        continue;
      const names = { cluster: config.cluster, host: config.listen.host! };
      const created = await this.#create({
        ...machine,
        ...creating,
        ...names,
        zone,
        sizeGiB: order.disk!.minGiB,
        endsWithRun: order.disk!.endsWithRun,
      });
      if (created !== undefined)
        return 'outcome' in created ? created : this.#use(created, order, zone, true);
      await agreements.change(tableKeys.disk(machine), version + 1, { state: 'none' });
      return { outcome: 'refused', message: `EBS has discarded the new volume of ${slot}. ${KEY_ADVICE}` };
    }
  }

  /** See `DiskRestorer.prepare`. Rejects with the first reason why a volume is not available. */
  async prepare(orders: readonly DiskPreparation[]): Promise<EbsDisk[]> {
    const { clock, random, volumes } = this.#components;
    const prepared = (await volumes.list()).filter(
      ({ assignment, damage }) => assignment === 'prepared' && !damage,
    );
    return mapLimit(orders, MAX_PREPARATIONS, async (order) => {
      const { cluster, slot, zone, snapshot } = order;
      const earlier = prepared.find(
        (each) =>
          each.cluster === cluster && each.slot === slot && each.zone === zone && each.snapshot === snapshot,
      );
      if (earlier?.isCreating) throw new Error(`EBS is still creating the volume ${earlier.id} for ${slot}`);
      const creation = { token: toHex(random.bytes(16)), untilMs: clock.wallTime() + CREATE_TIMEOUT_MS };
      const disk =
        earlier ??
        (await this.#create({ ...order, ...creation, host: order.host!, zone: zone!, isPrepared: true }));
      if (disk === undefined) throw new Error(`EBS has discarded the new volume of ${slot}. ${KEY_ADVICE}`);
      if ('outcome' in disk) throw new Error(disk.message);
      return disk;
    });
  }

  /**
   * Resolves with the volume once it is available, or with undefined if the token can never give one. With a key that it may not use,
   * EBS accepts the call and then deletes the volume (aws-ebs-csi-driver#3010).
   */
  async #create(order: NewVolume & { untilMs: number }): Promise<EbsDisk | NoDisk | undefined> {
    const { clock, volumes } = this.#components;
    const { slot } = order;
    const leftMs = order.untilMs - clock.wallTime();
    if (leftMs <= 0) return failure('not-launched', slot, 'timed out before calling EC2');
    const result = await volumes.create(order, leftMs);
    if (result.kind !== 'accepted')
      return failure(result.kind === 'refused' ? 'refused' : 'not-launched', slot, result.message);
    for (const endMs = clock.now() + MARGIN_MS; ; await sleep(clock, POLL_MS)) {
      const isLastLook = clock.now() >= endMs;
      const volume = (await volumes.list(order)).find(({ token }) => token === order.token);
      if (volume && !volume.isCreating && !volume.damage) return volume;
      if (isLastLook)
        return volume?.isCreating ? failure('not-launched', slot, 'EBS is still creating it') : undefined;
    }
  }

  /** The volume grows only if the machine has no instance yet. */
  async #use(
    disk: Disk,
    order: MachineOrder,
    zone: string,
    mayGrow: boolean,
  ): Promise<ProvidedDisk | NoDisk> {
    const { id, slot, sizeGiB = 0 } = disk;
    const { minGiB } = order.disk!;
    const isUsed = order.disk!.isUsed || disk.mayHaveData;
    if (disk.zone !== zone) {
      const advice = `To move the node there, run \`skep nodes restore ${slot} --backup ${id}\`.`;
      return {
        outcome: 'refused',
        message: `The volume ${id} is in ${disk.zone}, but ${slot} is in ${zone}. ${advice}`,
      };
    }
    if (sizeGiB >= minGiB) return { volume: { id, sizeGiB }, isUsed };
    const problem = mayGrow ? await this.#grow(id, minGiB) : 'EBS has not resized it.';
    return { volume: problem === undefined ? { id, sizeGiB: minGiB } : { id, sizeGiB, problem }, isUsed };
  }

  /** Returns the reason if the volume has not grown. */
  async #grow(id: string, sizeGiB: number): Promise<string | undefined> {
    const { clock, volumes } = this.#components;
    try {
      for (const endMs = clock.now() + GROW_TIMEOUT_MS; clock.now() < endMs; await sleep(clock, POLL_MS))
        if (await volumes.grow(id, sizeGiB)) return undefined;
      return 'EBS has not resized it in time.';
    } catch (error) {
      return errorText(error as Error);
    }
  }

  /** Attaches the volume to a running instance. Returns the reason if that has to be tried again. */
  async attach(slot: string, id: string, instanceId: string): Promise<string | undefined> {
    try {
      await this.#components.volumes.attach(id, instanceId);
      return undefined;
    } catch (error) {
      // `VolumeInUse` is also the answer to a repeated call.
      const listed = await this.#components.volumes.list({ slot }).catch(() => []);
      const user = listed.find((each) => each.id === id)?.machine;
      if (user === instanceId) return undefined;
      return user === undefined
        ? `its volume ${id} cannot be attached: ${errorText(error as Error)}`
        : `its volume ${id} is attached to ${user}. Skep never detaches a volume, so detach it yourself.`;
    }
  }
}

/** Marks the volumes of these nodes as used, and returns them. Rejects unless EBS lists one for each node. */
export async function markUsed(
  volumes: Volumes,
  nodes: readonly Pick<Disk, 'cluster' | 'slot'>[],
): Promise<Disk[]> {
  const listed = currentDisks(await volumes.list());
  const marked = [];
  for (const { cluster, slot } of nodes) {
    const own = listed.filter((each) => each.cluster === cluster && each.slot === slot);
    if (own.length === 0) throw new Error(`EBS lists no volume of ${slot}`);
    for (const { id, mayHaveData } of own) if (!mayHaveData) await volumes.markUsed(id);
    marked.push(...own.map((disk) => ({ ...disk, mayHaveData: true })));
  }
  return marked;
}

function failure(outcome: NoDisk['outcome'], slot: string, why: string): NoDisk {
  return { outcome, message: `The volume of ${slot} could not be created: ${why}` };
}
