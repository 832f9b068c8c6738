/** Builds the image of emulated instances from the Skep image and the files in this folder. */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const execute = promisify(execFile);

/** Returns the image name, `skep-test-instance:<id>`. Docker's cache makes repeated builds fast. */
export async function buildInstanceImage(productImage: string): Promise<string> {
  const { stdout } = await execute('docker', ['image', 'inspect', productImage]);
  const [{ Id, RootFS }] = JSON.parse(stdout) as [{ Id: string; RootFS: { Layers: string[] } }];
  const context = mkdtempSync(join(tmpdir(), 'skep-instance-image-'));
  try {
    const own = readdirSync(import.meta.dirname).filter((name) => !/^image\.ts$|\.test\.ts$/.test(name));
    for (const name of own) cpSync(join(import.meta.dirname, name), join(context, name));
    const yaml = fileURLToPath(new URL('..', import.meta.resolve('yaml')));
    cpSync(yaml, join(context, 'node_modules/yaml'), { recursive: true, dereference: true });
    // The fake Docker recognises the guest's own image by this list.
    writeFileSync(join(context, 'own-layers'), RootFS.Layers.join());
    const image = `skep-test-instance:${Id.replace('sha256:', '').slice(0, 16)}`;
    const base = `PRODUCT_IMAGE=${productImage}`;
    await execute('docker', ['build', '--quiet', '--tag', image, '--build-arg', base, context]);
    return image;
  } finally {
    rmSync(context, { recursive: true, force: true });
  }
}
