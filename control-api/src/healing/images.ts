/** Asks the runner and the nodes for the images behind tags. decisions/nodes/image-pins.ts decides what to do with the answers. */
import { type ClusterSpec, isFixedImage, movableImagesOf, repositoryOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import type { Liveness } from '../agents/liveness.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { decideAdoptImage, type Resolutions, unpinnedImages } from '../decisions/nodes/image-pins.ts';
import type { MachineRow } from '../decisions/state/rows.ts';
import { type Launcher, machineRef } from '../ports/launcher.ts';

interface ImagesComponents {
  readonly host: Host;
  readonly clusters: Clusters;
  readonly liveness: Liveness;
  readonly launcher: Launcher;
}

/** Never rejects. */
export async function resolveImages(launcher: Launcher, spec: ClusterSpec): Promise<Resolutions> {
  if (launcher.resolveImage === undefined) return new Map();
  const accountFor = (name: string) =>
    Object.values(spec.groups ?? {}).find(({ image, serviceAccount }) => image === name && serviceAccount)
      ?.serviceAccount;
  const resolve = (name: string) =>
    launcher.resolveImage!(name, accountFor(name)).then(
      (image) => [name, { image }] as const,
      (error) => [name, { problem: messageOf(error) }] as const,
    );
  return new Map<string, { image: string } | { problem: string }>(
    await Promise.all(movableImagesOf(spec).map(resolve)),
  );
}

/** Pins the images that machines already run. */
export async function adoptImages(components: ImagesComponents, record: ClusterRecord): Promise<void> {
  for (const unpinned of unpinnedImages(record)) {
    for (const machine of unpinned.machines) {
      const image = await imageOn(components, record, machine, unpinned.name);
      if (image === undefined) continue;
      await components.clusters.transact(record, (state, now) =>
        decideAdoptImage(state, unpinned, image, now),
      );
      break;
    }
  }
}

async function imageOn(
  { host, launcher, liveness }: ImagesComponents,
  { uid }: ClusterRecord,
  machine: MachineRow,
  name: string,
): Promise<string | undefined> {
  const launched = machine.revision?.groupImage ?? '';
  if (launcher.imageOf !== undefined) {
    // A store can have lost its pins, while its machines still have theirs.
    if (launched !== name) return isFixedImage(launched) ? launched : undefined;
    return launcher.imageOf(machineRef(host.compute, { ...machine, clusterUid: uid }));
  }
  const { image, imageDigest } = liveness.of(uid, machine)?.report.program ?? {};
  // A node names only the digest, so it cannot send the others to another repository.
  return image === name && imageDigest ? `${repositoryOf(name)}@${imageDigest}` : undefined;
}
