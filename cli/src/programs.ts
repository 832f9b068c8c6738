/** Paths of the programs that `skep` starts. They come from the bundle if `skep` itself does. */
import { utimesSync } from 'node:fs';
import { dirname, extname } from 'node:path';
import { fileURLToPath } from 'node:url';

const isBundled = import.meta.url.endsWith('.mjs');
const pathOf = (bundled: string, source: string): string =>
  fileURLToPath(isBundled ? new URL(bundled, import.meta.url) : source);

export const controlApiProgram = (): string =>
  pathOf('control-api.mjs', import.meta.resolve('@skep/server/main'));
export const supervisorProgram = (): string =>
  pathOf('supervisor.mjs', new URL(`./daemon/supervisor${extname(import.meta.url)}`, import.meta.url).href);
export const simWorkerProgram = (): string =>
  pathOf('sim-worker.mjs', new URL(`./run/sim-worker-main${extname(import.meta.url)}`, import.meta.url).href);

/** The example scenarios. An installed package has a copy of them next to `src`. */
export const scenariosDirectory = (): string =>
  pathOf(
    '../../../scenarios',
    new URL(import.meta.url.endsWith('.js') ? '../scenarios' : '../../scenarios', import.meta.url).href,
  );

/** Updates the bundle's modification time, so that it is not deleted while in use. */
export function keepBundle(now: Date): void {
  try {
    if (isBundled) utimesSync(dirname(fileURLToPath(import.meta.url)), now, now);
  } catch {
    // A service may run from a folder that its account cannot change.
  }
}
