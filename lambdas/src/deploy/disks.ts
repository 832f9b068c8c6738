/**
 * Creates, grows and attaches the volume of a slot. Nothing ever detaches one: the end of its instance does that, and so a volume
 * cannot have two writers. `launches/agreement.ts` has the protocol with teardown.
 */
import { type DiskOrder, describeLostDisk, type MachineToken, tableKeys, type Volume } from '@skep/contract';
import type { Clock, Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { EbsVolume, Volumes } from '../ec2/volumes.ts';
import { type LaunchAgreements, MARGIN_MS } from '../launches/agreement.ts';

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

const CREATE_TIMEOUT_MS = 12_000;
/** EBS usually needs a few seconds until a new size takes effect. */
const GROW_TIMEOUT_MS = 60_000;
const POLL_MS = 2_000;

const KEY_ADVICE =
  'Check that the KMS key (volumeKey) is enabled, and that its policy admits the deploy function.';
const errorText = ({ name, message }: Error) => `${name}: ${message.replace(/\.?$/, '.')}`;

export class Disks {
  readonly #components: DiskComponents;

  constructor(components: DiskComponents) {
    this.#components = components;
  }

  /** Returns the slot's volume. Creates it in `zone` if the slot has none, and grows it if the machine has no instance yet. */
  async provide(machine: MachineToken, disk: DiskOrder, zone: string): Promise<Volume | NoDisk> {
    const { agreements } = this.#components;
    for (;;) {
      const launch = await agreements.read(tableKeys.launch(machine));
      const { row, version } = await agreements.readDisk(tableKeys.disk(machine));
      const isBeforeLaunch = launch === undefined || launch.row.state === 'not-made';
      if (row.state === 'created') return this.#existing(machine, row.volumeId, disk, isBeforeLaunch);
      if (!isBeforeLaunch || (await agreements.isClosed(machine.clusterUid)))
        return { outcome: 'called-off', message: `The launch of ${machine.slot} was cancelled.` };
      if (disk.isUsed) return lost(machine, 'The deployment’s table names no volume for it.');
      const creating = {
        state: 'creating',
        generation: machine.generation,
        token: toHex(this.#components.random.bytes(16)),
        ...(row.state === 'creating' && row),
        untilMs: this.#components.clock.wallTime() + CREATE_TIMEOUT_MS,
      } as const;
      if (!(await agreements.allowDisk(machine, { disk: version, launch: launch?.version ?? 0 }, creating)))
        continue;
      const created = await this.#create({ ...machine, ...creating, zone, sizeGiB: disk.minGiB });
      if (created !== undefined && 'outcome' in created) return created;
      const next = created
        ? ({
            state: 'created',
            generation: created.generation,
            volumeId: created.volumeId,
            untilMs: creating.untilMs,
          } as const)
        : ({ state: 'none' } as const);
      const isRecorded = await agreements.change(tableKeys.disk(machine), version + 1, next);
      if (!created)
        return {
          outcome: 'refused',
          message: `EBS has discarded the new volume of ${machine.slot}. ${KEY_ADVICE}`,
        };
      if (isRecorded) return { id: created.volumeId, sizeGiB: created.sizeGiB };
    }
  }

  /**
   * Resolves with the volume once it is available, or with undefined if the token can never give one. With a key that it may not use,
   * EBS accepts the call and then deletes the volume (aws-ebs-csi-driver#3010).
   */
  async #create(
    order: Parameters<Volumes['create']>[0] & { untilMs: number },
  ): Promise<EbsVolume | NoDisk | undefined> {
    const { clock, volumes } = this.#components;
    const failure = (outcome: NoDisk['outcome'], why: string) => ({
      outcome,
      message: `The volume of ${order.slot} could not be created: ${why}`,
    });
    const leftMs = order.untilMs - clock.wallTime();
    if (leftMs <= 0) return failure('not-launched', 'timed out before calling EC2');
    const result = await volumes.create(order, leftMs);
    if (result.kind !== 'accepted')
      return failure(result.kind === 'refused' ? 'refused' : 'not-launched', result.message);
    for (const endMs = clock.now() + MARGIN_MS; ; await sleep(clock, POLL_MS)) {
      const isLastLook = clock.now() >= endMs;
      const volume = (await volumes.list(order)).find(({ token }) => token === order.token);
      if (volume?.state === 'available' || volume?.state === 'in-use') return volume;
      if (isLastLook)
        return volume?.state === 'creating' ? failure('not-launched', 'EBS is still creating it') : undefined;
    }
  }

  async #existing(
    machine: MachineToken,
    id: string,
    { minGiB }: DiskOrder,
    mayGrow: boolean,
  ): Promise<Volume | NoDisk> {
    const volume = await this.#find(machine, id);
    if (volume === undefined) return lost(machine, `EBS no longer has the volume ${id}.`);
    if (volume.state === 'error') return lost(machine, `The volume ${id} has failed.`);
    if (volume.sizeGiB >= minGiB) return { id, sizeGiB: volume.sizeGiB };
    const problem = mayGrow ? await this.#grow(id, minGiB) : 'EBS has not resized it.';
    return problem === undefined ? { id, sizeGiB: minGiB } : { id, sizeGiB: volume.sizeGiB, problem };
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
  async attach(machine: MachineToken, id: string, instanceId: string): Promise<string | undefined> {
    try {
      await this.#components.volumes.attach(id, instanceId);
      return undefined;
    } catch (error) {
      // `VolumeInUse` is also the answer to a repeated call.
      const user = (await this.#find(machine, id).catch(() => undefined))?.instanceId;
      if (user === instanceId) return undefined;
      return user === undefined
        ? `its volume ${id} cannot be attached: ${errorText(error as Error)}`
        : `its volume ${id} is attached to ${user}. Skep never detaches a volume, so detach it yourself.`;
    }
  }

  async #find({ clusterUid, slot }: MachineToken, id: string): Promise<EbsVolume | undefined> {
    return (await this.#components.volumes.list({ clusterUid, slot })).find(
      ({ volumeId }) => volumeId === id,
    );
  }
}

function lost({ slot }: MachineToken, problem: string): NoDisk {
  return { outcome: 'refused', message: describeLostDisk(slot, problem) };
}
