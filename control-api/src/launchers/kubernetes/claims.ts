/** Creates and grows the claims that claim-store.ts lists. */
import type { DiskOrder, Volume } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { diskFor, type LaunchRequest, newDiskId } from '../../ports/launcher.ts';
import { diskLabels } from '../docker/naming.ts';
import type { KubernetesApi, KubernetesError } from './api.ts';
import { CLAIMS, type Claim, type ClaimStore, sizeGiBOf } from './claim-store.ts';
import type { PodParts } from './manifests.ts';

/** Kubernetes sets this annotation once a provisioner is responsible for the claim. */
const PROVISIONER = 'volume.kubernetes.io/storage-provisioner';

const pathOf = (name: string) => `${CLAIMS}/${name}`;
const requestOf = (sizeGiB: number) => ({ resources: { requests: { storage: `${sizeGiB}Gi` } } });

/** All methods reject with `KubernetesError`. */
export class Claims {
  readonly #api: KubernetesApi;
  readonly #store: ClaimStore;
  readonly #parts: PodParts;
  /** By claim: why Kubernetes has refused its latest growth. */
  readonly #refusedGrowths = new Map<string, string>();

  constructor({ api, store }: { api: KubernetesApi; store: ClaimStore }, parts: PodParts) {
    this.#api = api;
    this.#store = store;
    this.#parts = parts;
  }

  /** Finds, creates or grows the claim of a machine that has no pod yet, and returns its name. Also rejects with `LaunchError`. */
  async provide(request: LaunchRequest): Promise<string> {
    const { machine, config } = request;
    const { minGiB } = request.disk!;
    const found = diskFor(request, await this.#store.list({ cluster: config.cluster, slot: machine.slot }));
    if (found === undefined) return this.#create(request, minGiB);
    const { id, sizeGiB } = found;
    this.#refusedGrowths.delete(id);
    if (sizeGiB! >= minGiB) return id;
    await this.#api.patch(pathOf(id), { spec: requestOf(minGiB) }).catch((error: KubernetesError) => {
      if (error.isTemporary) throw error;
      this.#refusedGrowths.set(id, `Kubernetes says: ${error.message}.`);
    });
    return id;
  }

  async #create(request: LaunchRequest, sizeGiB: number): Promise<string> {
    const { release, pod } = this.#parts;
    const name = newDiskId(request);
    await this.#api.create(CLAIMS, {
      metadata: { name, labels: { ...pod.labels, ...diskLabels(release, request) } },
      spec: {
        accessModes: ['ReadWriteOnce'],
        // An empty name would exclude the default class.
        storageClassName: pod.storageClassName || undefined,
        ...requestOf(sizeGiB),
      },
    });
    return name;
  }

  /** Describes the claim of a pod that has started. */
  async volumeOf(id: string, { minGiB }: DiskOrder): Promise<Volume | undefined> {
    const claim = await this.#api.get<Claim>(pathOf(id));
    if (claim === undefined) return undefined;
    const sizeGiB = sizeGiBOf(claim);
    const pending = `Kubernetes has not resized it yet. See \`kubectl describe pvc ${id}\`.`;
    const problem = sizeGiB < minGiB ? (this.#refusedGrowths.get(id) ?? pending) : undefined;
    return defined({ id, sizeGiB, problem });
  }

  /** Whether a new pod can use the claim. */
  async isMountable(id: string): Promise<boolean> {
    const claim = await this.#api.get<Claim>(pathOf(id));
    return claim?.status.phase === 'Bound' && claim.metadata.deletionTimestamp === undefined;
  }

  /** Says what to do if the claim has no volume, and no provisioner will make one. */
  async lackOfStorage(id: string): Promise<string | undefined> {
    const claim = await this.#api.get<Claim>(pathOf(id));
    if (claim?.status.phase !== 'Pending' || claim.metadata.annotations?.[PROVISIONER]) return undefined;
    const { storageClassName: name, resources } = claim.spec;
    const ofClass = name ? `the storage class ${name} provides none` : 'there is no default storage class';
    return (
      `Kubernetes has no storage for its disk: no free volume has ${resources.requests.storage}, and ${ofClass}. ` +
      "Add a volume. Or run `skep down --delete-disks`, and create the cluster again with `nodes.storageClassName` in the chart's values, or with `disk: none` in the group."
    );
  }
}
