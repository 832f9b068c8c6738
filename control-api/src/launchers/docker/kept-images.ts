/**
 * Gives the images that a cluster needs a tag of Skep's own. With the containerd image store, which is the default from Docker 29 on,
 * a build deletes the image that had its tag. Any version deletes images without a tag in `docker image prune`.
 */
import type { KeptImages } from '../../ports/launcher.ts';
import type { DockerEngine } from './engine.ts';
import { networkName, shortId } from './naming.ts';

const REPOSITORY = 'skep-pinned';
const ID_PREFIX = 'sha256:';

/** A declared id gets a tag that stays, because Docker deletes an image with its last tag. */
export async function keepImages(
  engine: DockerEngine,
  clusterUid: string,
  { pinned, declared }: KeptImages,
): Promise<void> {
  const ofCluster = `${REPOSITORY}:${networkName(clusterUid)}-`;
  const tagsFor = (images: readonly string[], prefix: string) =>
    images
      .filter((image) => image.startsWith(ID_PREFIX))
      .map((id) => [prefix + shortId(id.slice(ID_PREFIX.length)), id] as const);
  const wanted = new Map([...tagsFor(pinned, ofCluster), ...tagsFor(declared, `${REPOSITORY}:`)]);
  for (const [tag, id] of wanted) await engine.tagImage(id, tag);
  for (const tag of await engine.tagsWithPrefix(ofCluster))
    if (!wanted.has(tag)) await engine.removeImage(tag);
}
