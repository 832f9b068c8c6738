/** A model of EBS with delayed listings, beside `ModelEc2`. The schedule decides how each of the first creations goes. */
import type { Disk } from '@skep/contract';
import type { EbsDisk } from '@skep/control-api/disks/aws';
import type { CreateOutcome, NewVolume, Volumes } from '../ec2/volumes.ts';
import type { Gates } from './interleaving.ts';
import { LAG_MS, LATE_MS } from './model-ec2.ts';

interface ModelVolume extends NewVolume {
  readonly volumeId: string;
  readonly madeAtMs: number;
  isDeleted: boolean;
  mayHaveData: boolean;
  instanceId?: string;
}

/** With a `bad key`, EBS accepts the call, and deletes the volume before any listing has it. */
const behaviours = ['answered', 'response lost', 'applied late', 'bad key', 'no quota'] as const;

export class ModelEbs implements Volumes {
  /** All volumes that were ever created. */
  readonly made: ModelVolume[] = [];
  readonly #gates: Gates;
  readonly #livingInstances: () => readonly string[];
  #calls = 0;

  constructor(gates: Gates, livingInstances: () => readonly string[]) {
    this.#gates = gates;
    this.#livingInstances = livingInstances;
  }

  /** Includes those that are not listed yet. */
  existing(): ModelVolume[] {
    return this.made.filter(({ isDeleted }) => !isDeleted);
  }

  async create(volume: NewVolume, timeoutMs: number): Promise<CreateOutcome> {
    const { clock } = this.#gates;
    await this.#gates.pass('run');
    const behaviour = this.#calls < 2 ? behaviours[this.#gates.choose(behaviours.length)] : 'answered';
    this.#calls += 1;
    if (behaviour === 'no quota') return { kind: 'refused', message: behaviour };
    if (behaviour === 'applied late') clock.setTimer(timeoutMs + LATE_MS, () => this.#make(volume, false));
    else this.#make(volume, behaviour === 'bad key');
    if (behaviour === 'answered' || behaviour === 'bad key') return { kind: 'accepted' };
    return new Promise((resolve) =>
      clock.setTimer(timeoutMs, () => resolve({ kind: 'unknown', message: 'timed out' })),
    );
  }

  async list(): Promise<readonly EbsDisk[]> {
    await this.#gates.pass('list volumes');
    return this.existing()
      .filter(({ madeAtMs }) => this.#gates.clock.now() >= madeAtMs + LAG_MS)
      .map((volume) => {
        const machine = this.#userOf(volume);
        const { volumeId: id, madeAtMs: createdAtMs, clusterUid: createdBy } = volume;
        const state = machine ? 'in-use' : 'unused';
        return {
          ...volume,
          id,
          deployment: 'Model',
          createdAtMs,
          createdBy,
          state,
          machine,
          isCreating: false,
        };
      });
  }

  async grow(): Promise<boolean> {
    return true;
  }

  async attach(volumeId: string, instanceId: string): Promise<void> {
    await this.#gates.pass('attach');
    const volume = this.existing().find((each) => each.volumeId === volumeId);
    if (volume === undefined || this.#userOf(volume) || !this.#livingInstances().includes(instanceId))
      throw new Error('refused');
    volume.instanceId = instanceId;
  }

  async markUsed(volumeId: string): Promise<void> {
    await this.#gates.pass('tag volume');
    this.made.find((each) => each.volumeId === volumeId)!.mayHaveData = true;
  }

  setAside(): Promise<void> {
    return Promise.reject(new Error('The model has no group with members.'));
  }

  async delete({ id }: Disk): Promise<void> {
    await this.#gates.pass('delete volume');
    const volume = this.made.find((each) => each.volumeId === id)!;
    if (this.#userOf(volume)) throw new Error(`${id} is in use`);
    volume.isDeleted = true;
  }

  #userOf({ instanceId }: ModelVolume): string | undefined {
    return this.#livingInstances().find((each) => each === instanceId);
  }

  #make(volume: NewVolume, isDeleted: boolean): void {
    if (this.made.some(({ token }) => token === volume.token)) return;
    this.made.push({
      ...volume,
      volumeId: `vol-${this.made.length + 1}`,
      madeAtMs: this.#gates.clock.now(),
      isDeleted,
      mayHaveData: false,
    });
  }
}
