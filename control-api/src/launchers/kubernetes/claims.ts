/** Creates, grows and assigns the claims that claim-store.ts lists. */
import type { DiskAssignment, DiskOrder, DiskPreparation, RestoreSource, Volume } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Random } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { type DiskRestorer, diskFor, type LaunchRequest, newDiskId } from '../../ports/launcher.ts';
import { diskLabels, diskNamesOf, type Labels, labels } from '../docker/naming.ts';
import type { KubernetesApi, KubernetesError } from './api.ts';
import { CLAIMS, type Claim, type ClaimStore, hasContent, sizeGiBOf } from './claim-store.ts';
import type { PodParts } from './manifests.ts';
import { hasEnded, type Pod } from './status.ts';

/** Kubernetes sets this annotation once a provisioner is responsible for the claim. */
const PROVISIONER = 'volume.kubernetes.io/storage-provisioner';

const pathOf = (name: string) => `${CLAIMS}/${name}`;
const requestOf = (sizeGiB: number) => ({ resources: { requests: { storage: `${sizeGiB}Gi` } } });

/** All methods reject with `KubernetesError`. */
export class Claims implements DiskRestorer {
  readonly #api: KubernetesApi;
  readonly #store: ClaimStore;
  readonly #random: Random;
  readonly #parts: PodParts;
  /** By claim: why Kubernetes has refused its latest growth. */
  readonly #refusedGrowths = new Map<string, string>();

  constructor(
    { api, store, random }: { api: KubernetesApi; store: ClaimStore; random: Random },
    parts: PodParts,
  ) {
    this.#random = random;
    this.#api = api;
    this.#store = store;
    this.#parts = parts;
  }

  /** Finds, creates or grows the claim of a machine that has no pod yet, and returns its name. Also rejects with `LaunchError`. */
  async provide(request: LaunchRequest): Promise<string> {
    const { machine, config } = request;
    const { minGiB } = request.disk!;
    const found = diskFor(request, await this.#store.list({ cluster: config.cluster, slot: machine.slot }));
    if (found === undefined)
      return this.#create(newDiskId(request), { ...machine, cluster: config.cluster, sizeGiB: minGiB });
    const { id, sizeGiB } = found;
    this.#refusedGrowths.delete(id);
    if (sizeGiB! >= minGiB) return id;
    await this.#api.patch(pathOf(id), { spec: requestOf(minGiB) }).catch((error: KubernetesError) => {
      if (error.isTemporary) throw error;
      this.#refusedGrowths.set(id, `Kubernetes says: ${error.message}.`);
    });
    return id;
  }

  async #create(name: string, disk: DiskPreparation, more?: Labels): Promise<string> {
    const { release, pod } = this.#parts;
    await this.#api.create(CLAIMS, {
      metadata: { name, labels: { ...pod.labels, ...diskLabels(release, disk), ...more } },
      spec: {
        accessModes: ['ReadWriteOnce'],
        // An empty name would exclude the default class.
        storageClassName: pod.storageClassName || undefined,
        ...requestOf(disk.sizeGiB),
      },
    });
    return name;
  }

  async sources(ids: readonly string[]): Promise<RestoreSource[]> {
    const { items } = (await this.#api.get<{ items: Pod[] }>('pods'))!;
    const pods = items.filter((pod) => !hasEnded(pod));
    return Promise.all(
      ids.map(async (id) => {
        const claim = await this.#api.get<Claim>(pathOf(id));
        const { cluster, slot } = diskNamesOf(claim?.metadata.labels ?? {}) ?? {};
        const user = pods.find(({ spec }) =>
          spec.volumes?.some((each) => each.persistentVolumeClaim?.claimName === id),
        );
        const problem = this.#problemOf(id, claim);
        return defined({
          id,
          isSnapshot: false,
          cluster,
          slot,
          sizeGiB: claim && sizeGiBOf(claim),
          machine: user?.metadata.name,
          problem,
        });
      }),
    );
  }

  #problemOf(id: string, claim: Claim | undefined): string | undefined {
    const { release } = this.#parts;
    if (claim === undefined || claim.metadata.deletionTimestamp)
      return `The namespace of the control API has no claim ${id}. To restore a snapshot, create a claim with it as the dataSource.`;
    if (claim.metadata.labels?.[labels.owner] !== release)
      return `${id} lacks the label of this deployment. If Skep may read it, run \`kubectl label pvc ${id} ${labels.owner}=${release}\` in its namespace.`;
    if (claim.spec.volumeMode === 'Block')
      return `${id} is a block device. A node needs a claim with a file system.`;
    if (claim.status.phase !== 'Lost' && hasContent(claim)) return undefined;
    return `${id} has no volume. See \`kubectl describe pvc ${id}\`.`;
  }

  async prepare(disks: readonly DiskPreparation[]): Promise<string[]> {
    const ids = [];
    for (const disk of disks) {
      const listed = await this.#store.list(disk);
      const earlier = listed.find(({ assignment, state }) => assignment === 'prepared' && state === 'unused');
      const name = `skep-${disk.cluster}-${disk.slot}-${toHex(this.#random.bytes(4))}`;
      ids.push(earlier?.id ?? (await this.#create(name, disk, { [labels.assignment]: 'prepared' })));
    }
    return ids;
  }

  async assign(disks: readonly DiskAssignment[]): Promise<void> {
    const label = (id: string, added: Labels) => this.#api.patch(pathOf(id), { metadata: { labels: added } });
    for (const disk of disks) {
      await label(disk.id, { ...diskLabels(this.#parts.release, disk), [labels.assignment]: 'current' });
      for (const { id } of await this.#store.list(disk))
        if (disk.replaces.includes(id)) await this.setAside(id);
    }
  }

  setAside(id: string): Promise<void> {
    return this.#api.patch(pathOf(id), { metadata: { labels: { [labels.assignment]: 'replaced' } } });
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
