/** The disk of a program is a PersistentVolumeClaim. It has no owner, so it outlasts the Helm release. */
import { type DiskOrder, describeLostDisk, GIB, type Volume } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { LaunchError, type MachineRef } from '../../ports/launcher.ts';
import { diskName, labels } from '../docker/naming.ts';
import { type KubernetesApi, KubernetesError } from './api.ts';
import { amountOf, type PodParts } from './manifests.ts';

type Slot = Pick<MachineRef, 'clusterUid' | 'slot'>;

/** The fields that Skep reads. */
interface Claim {
  readonly metadata: { readonly deletionTimestamp?: string; readonly annotations?: Record<string, string> };
  readonly spec: {
    readonly storageClassName?: string;
    readonly resources: { requests: { storage: string } };
  };
  readonly status: { readonly phase?: string; readonly capacity?: { readonly storage: string } };
}

const CLAIMS = 'persistentvolumeclaims';
/** Kubernetes sets this annotation once a provisioner is responsible for the claim. */
const PROVISIONER = 'volume.kubernetes.io/storage-provisioner';
const DELETION_MS = 15_000;
const POLL_MS = 250;

const pathOf = (slot: Slot) => `${CLAIMS}/${diskName(slot)}`;
const requestOf = (sizeGiB: number) => ({ resources: { requests: { storage: `${sizeGiB}Gi` } } });

/** All methods reject with `KubernetesError`. */
export class Claims {
  readonly #api: KubernetesApi;
  readonly #clock: Clock;
  readonly #parts: PodParts;
  /** By claim: why Kubernetes has refused its latest growth. */
  readonly #refusedGrowths = new Map<string, string>();

  constructor({ api, clock }: { api: KubernetesApi; clock: Clock }, parts: PodParts) {
    this.#clock = clock;
    this.#api = api;
    this.#parts = parts;
  }

  /** Creates or grows the claim. Call it before the pod exists. Rejects with `LaunchError` if a used claim is lost. */
  async provide(slot: Slot, { minGiB, isUsed }: DiskOrder): Promise<void> {
    const name = diskName(slot);
    const claim = await this.#api.get<Claim>(pathOf(slot));
    this.#refusedGrowths.delete(name);
    if (claim === undefined && !isUsed) return this.#create(slot, minGiB);
    if (claim === undefined || claim.metadata.deletionTimestamp || claim.status.phase === 'Lost') {
      const problem = `Its claim ${name} ${claim?.status.phase === 'Lost' ? 'has lost its volume' : 'was deleted'}.`;
      throw new LaunchError('refused', describeLostDisk(slot.slot, problem));
    }
    if (sizeGiBOf(claim) >= minGiB) return;
    await this.#api.patch(pathOf(slot), { spec: requestOf(minGiB) }).catch((error: KubernetesError) => {
      if (error.isTemporary) throw error;
      this.#refusedGrowths.set(name, `Kubernetes says: ${error.message}.`);
    });
  }

  async #create(slot: Slot, sizeGiB: number): Promise<void> {
    const { release, pod } = this.#parts;
    const own = { [labels.owner]: release, [labels.cluster]: slot.clusterUid, [labels.slot]: slot.slot };
    await this.#api.create(CLAIMS, {
      metadata: { name: diskName(slot), labels: { ...pod.labels, ...own } },
      spec: {
        accessModes: ['ReadWriteOnce'],
        // An empty name would exclude the default class.
        storageClassName: pod.storageClassName || undefined,
        ...requestOf(sizeGiB),
      },
    });
  }

  /** Describes the claim of a pod that has started. */
  async volumeOf(slot: Slot, { minGiB }: DiskOrder): Promise<Volume | undefined> {
    const id = diskName(slot);
    const claim = await this.#api.get<Claim>(pathOf(slot));
    if (claim === undefined) return undefined;
    const sizeGiB = sizeGiBOf(claim);
    const pending = `Kubernetes has not resized it yet. See \`kubectl describe pvc ${id}\`.`;
    const problem = sizeGiB < minGiB ? (this.#refusedGrowths.get(id) ?? pending) : undefined;
    return defined({ id, sizeGiB, problem });
  }

  /** Says what to do if the claim has no volume, and no provisioner will make one. */
  async lackOfStorage(slot: Slot): Promise<string | undefined> {
    const claim = await this.#api.get<Claim>(pathOf(slot));
    if (claim?.status.phase !== 'Pending' || claim.metadata.annotations?.[PROVISIONER]) return undefined;
    const { storageClassName: name, resources } = claim.spec;
    const ofClass = name ? `the storage class ${name} provides none` : 'there is no default storage class';
    return (
      `Kubernetes has no storage for its disk: no free volume has ${resources.requests.storage}, and ${ofClass}. ` +
      "Add a volume. Or create the cluster again, with `nodes.storageClassName` in the chart's values, or with `disk: none` in the group."
    );
  }

  /** Resolves when the claim is gone, because the next one has the same name. Kubernetes keeps it while a pod names it. */
  async delete(slot: Slot): Promise<void> {
    await this.#api.delete(pathOf(slot));
    for (const endMs = this.#clock.now() + DELETION_MS; await this.#api.get(pathOf(slot)); ) {
      if (this.#clock.now() > endMs) throw new KubernetesError(`The claim ${diskName(slot)} still exists.`);
      await sleep(this.#clock, POLL_MS);
    }
  }

  deleteAll(selector: string): Promise<void> {
    return this.#api.delete(`${CLAIMS}?${selector}`);
  }
}

/** A volume can be larger than its claim's request. */
function sizeGiBOf({ spec, status }: Claim): number {
  return amountOf(status.capacity?.storage ?? spec.resources.requests.storage) / GIB;
}
