/** Finds the digest for which a tag stands, and checks that a digest still exists. ECR answers to the control API's role, and other registries must be public. */
import { BatchGetImageCommand, ECRClient } from '@aws-sdk/client-ecr';
import { repositoryOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';

const TIMEOUT_MS = 5_000;
const ecrHost = /^(\d{12})\.dkr[.-]ecr(?:-fips)?\.([a-z0-9-]+)\./;
/** The lists come first, because `docker pull` records the digest of the list. */
const manifestTypes = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];

interface TaggedImage {
  readonly host: string;
  readonly path: string;
  /** A tag or a digest. */
  readonly tag: string;
}

/** The registry has answered, and does not have the image. */
class NoSuchImage extends Error {}

/** Follows Docker's rules, in which a name without a host is on Docker Hub. */
function parse(image: string): TaggedImage {
  const repository = repositoryOf(image);
  const tag = image.split('@')[1] ?? (image.slice(repository.length + 1) || 'latest');
  const [, host = 'docker.io', path] = /^(?:([^/]*[.:][^/]*|localhost)\/)?(.*)$/.exec(repository)!;
  if (host !== 'docker.io') return { host, path: path!, tag };
  return { host: 'registry-1.docker.io', path: path!.includes('/') ? path! : `library/${path}`, tag };
}

const ask = (http: Host['http'], image: TaggedImage) =>
  ecrHost.test(image.host) ? askEcr(image) : askRegistry(http, image);

/** Resolves with undefined if the registry does not say. */
export function existsInRegistry(http: Host['http'], image: string): Promise<boolean | undefined> {
  return ask(http, parse(image)).then(
    () => true,
    (error) =>
      error instanceof NoSuchImage || error.name === 'RepositoryNotFoundException' ? false : undefined,
  );
}

/** Returns the name with the digest. Rejects with a sentence. */
export async function resolveInRegistry(http: Host['http'], image: string): Promise<string> {
  const tagged = parse(image);
  try {
    const digest = await ask(http, tagged);
    if (!/^sha256:[0-9a-f]{64}$/.test(digest ?? '')) throw new Error('it names no digest');
    return `${repositoryOf(image)}@${digest}`;
  } catch (error) {
    throw new Error(
      `The control API cannot read it from ${tagged.host}: ${messageOf(error).replace(/\.$/, '')}.`,
    );
  }
}

async function askEcr({ host, path, tag }: TaggedImage): Promise<string | undefined> {
  const [, registryId, region] = ecrHost.exec(host)!;
  const ecr = new ECRClient({
    region: region!,
    requestHandler: { connectionTimeout: TIMEOUT_MS, socketTimeout: TIMEOUT_MS },
  });
  const command = new BatchGetImageCommand({
    registryId,
    repositoryName: path,
    imageIds: [tag.includes(':') ? { imageDigest: tag } : { imageTag: tag }],
  });
  const { images, failures } = await ecr.send(command).finally(() => ecr.destroy());
  const [failure] = failures ?? [];
  if (failure?.failureCode === 'ImageNotFound') throw new NoSuchImage(failure.failureReason);
  if (failure) throw new Error(failure.failureReason);
  return images?.[0]?.imageId?.imageDigest;
}

/** A HEAD request does not count towards Docker Hub's limit on pulls. Even a public image needs a token there. */
async function askRegistry(http: Host['http'], { host, path, tag }: TaggedImage): Promise<string | null> {
  const head = (headers = {}) =>
    http.fetch(`https://${host}/v2/${path}/manifests/${tag}`, {
      method: 'HEAD',
      headers: { accept: manifestTypes.join(), ...headers },
      timeoutMs: TIMEOUT_MS,
    });
  let answer = await head();
  const challenge = answer.headers.get('www-authenticate') ?? '';
  const { realm, service } = Object.fromEntries(
    challenge.matchAll(/(\w+)="([^"]*)"/g).map(([, name, value]) => [name, value]),
  );
  if (answer.status === 401 && realm?.startsWith('https://')) {
    const query = new URLSearchParams({ ...(service && { service }), scope: `repository:${path}:pull` });
    const { token, access_token } = (await (
      await http.fetch(`${realm}?${query}`, { timeoutMs: TIMEOUT_MS })
    ).json()) as Record<string, string>;
    answer = await head({ authorization: `Bearer ${token ?? access_token}` });
  }
  if (answer.status === 404) throw new NoSuchImage('it has no such image');
  if (!answer.ok) throw new Error(`it answers with status ${answer.status}`);
  return answer.headers.get('docker-content-digest');
}
