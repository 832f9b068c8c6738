/**
 * Builds one guest image on each Skep image that user data names. The guests then share its layers in this computer's
 * Docker engine. Otherwise, each guest would unpack hundreds of megabytes when it starts.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { buildInstanceImage } from '../instance/image.ts';

const execute = promisify(execFile);
/** Finds the repository and the digest, or the tag of a CDK asset. User data pulls Skep's image before that of a group. */
const firstPull = /\bpull '[^'/]+\/([^'@:]+)([@:])([\w:]+)'/;

export class GuestImages {
  readonly #upstream: URL;
  readonly #byDigest = new Map<string, Promise<string>>();

  /** `upstream` is MiniStack's URL. */
  constructor({ upstream }: { upstream: string }) {
    this.#upstream = new URL(upstream);
  }

  /** Returns undefined if the user data names no image that ECR has. The guest's own pull then fails, as on AWS. */
  async forUserData(base64: string): Promise<string | undefined> {
    const [, repository, separator, digest] = firstPull.exec(Buffer.from(base64, 'base64').toString()) ?? [];
    if (digest === undefined) return undefined;
    const manifest = new URL(`/v2/${repository}/manifests/${digest}`, this.#upstream);
    const { ok } = await fetch(manifest, { method: 'HEAD' });
    if (!ok) return undefined;
    if (!this.#byDigest.has(digest)) {
      const building = buildOn(`${this.#upstream.host}/${repository}${separator}${digest}`);
      this.#byDigest.set(digest, building);
      // After a failure, the next instance tries again.
      building.catch(() => this.#byDigest.delete(digest));
    }
    return this.#byDigest.get(digest);
  }
}

async function buildOn(reference: string): Promise<string> {
  // This engine has usually pushed the image, so it downloads no layers.
  await execute('docker', ['pull', '--quiet', reference]);
  try {
    return await buildInstanceImage(reference);
  } finally {
    await execute('docker', ['rmi', '--no-prune', reference]);
  }
}
