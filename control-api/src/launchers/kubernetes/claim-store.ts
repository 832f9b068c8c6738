/** The disks of programs on Kubernetes. Each is a PersistentVolumeClaim without an owner, so it outlasts the Helm release. */
import { type Approved, Disk, type DiskFilter, type DiskStore, GIB } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { diskNamesOf, diskSelector, type Labels, labels as labelKeys } from '../docker/naming.ts';
import type { KubernetesApi } from './api.ts';
import { amountOf } from './manifests.ts';
import { claimNameOf, hasEnded, type Pod } from './status.ts';

/** The fields that Skep reads. */
export interface Claim {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Labels;
    readonly annotations?: Labels;
    readonly creationTimestamp: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: {
    readonly storageClassName?: string;
    readonly volumeMode?: string;
    /** A snapshot or a claim that the volume is copied from. */
    readonly dataSourceRef?: object;
    readonly resources: { requests: { storage: string } };
  };
  readonly status: { readonly phase?: string; readonly capacity?: { readonly storage: string } };
}

export const CLAIMS = 'persistentvolumeclaims';
const DELETION_MS = 15_000;
const POLL_MS = 250;

/** The methods reject with the errors of `api`. */
export class ClaimStore implements DiskStore {
  readonly #api: Pick<KubernetesApi, 'get' | 'delete'>;
  readonly #clock: Clock;
  readonly #release: string;

  constructor({ api, clock }: { api: Pick<KubernetesApi, 'get' | 'delete'>; clock: Clock }, release: string) {
    this.#api = api;
    this.#clock = clock;
    this.#release = release;
  }

  async list(which: DiskFilter = {}): Promise<readonly Disk[]> {
    const claims = await this.#select<Claim>(CLAIMS, which);
    const pods = claims.length === 0 ? [] : await this.#select<Pod>('pods', which);
    const users = new Map(
      pods.filter((pod) => !hasEnded(pod)).map((pod) => [claimNameOf(pod), pod.metadata.name]),
    );
    return claims.flatMap((claim) => {
      const { name, labels = {}, creationTimestamp, deletionTimestamp } = claim.metadata;
      const names = diskNamesOf(labels);
      if (names === undefined) return [];
      const machine = users.get(name);
      const unlessInUse = deletionTimestamp ? 'deleting' : 'unused';
      return defined({
        ...names,
        id: name,
        state: machine === undefined ? unlessInUse : 'in-use',
        assignment: Disk.shape.assignment.safeParse(labels[labelKeys.assignment]).data,
        machine,
        createdAtMs: Date.parse(creationTimestamp),
        mayHaveData: hasContent(claim),
        sizeGiB: sizeGiBOf(claim),
        damage: claim.status.phase === 'Lost' ? `Its claim ${name} has lost its volume.` : undefined,
      } as const);
    });
  }

  /** Resolves when the claim is gone. Kubernetes keeps it while a pod names it, even one that has ended. */
  async delete(disk: Approved<Disk>): Promise<void> {
    const path = `${CLAIMS}/${disk.id}`;
    await this.#api.delete(path);
    for (const pod of await this.#select<Pod>('pods', disk)) {
      if (claimNameOf(pod) === disk.id && hasEnded(pod))
        await this.#api.delete(`pods/${pod.metadata.name}?gracePeriodSeconds=0`);
    }
    for (const endMs = this.#clock.now() + DELETION_MS; await this.#api.get(path); ) {
      if (this.#clock.now() > endMs)
        throw new Error(`The claim ${disk.id} still exists. A pod may be using it.`);
      await sleep(this.#clock, POLL_MS);
    }
  }

  async #select<T>(kind: string, which: DiskFilter): Promise<T[]> {
    const pairs = Object.entries(diskSelector(this.#release, which)).map((pair) => pair.join('='));
    return (await this.#api.get<{ items: T[] }>(`${kind}?labelSelector=${pairs.join(',')}`))?.items ?? [];
  }
}

/** A volume can be larger than its claim's request. */
export function sizeGiBOf({ spec, status }: Claim): number {
  return amountOf(status.capacity?.storage ?? spec.resources.requests.storage) / GIB;
}

/** A claim with a source may get its volume only when a pod needs it. */
export const hasContent = ({ spec, status }: Claim): boolean =>
  status.phase !== 'Pending' || spec.dataSourceRef !== undefined;
