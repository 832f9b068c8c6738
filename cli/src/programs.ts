/** Paths of Skep's other programs: from the bundle if this one runs from it, else their sources. */
import { utimesSync } from 'node:fs';
import { dirname, extname } from 'node:path';
import { fileURLToPath } from 'node:url';

const isBundled = import.meta.url.endsWith('.mjs');
const pathOf = (bundled: string, source: string): string =>
  fileURLToPath(isBundled ? new URL(bundled, import.meta.url) : source);

export const controlApiProgram = (): string =>
  pathOf('control-api.mjs', import.meta.resolve('@skep/control-api/main'));
export const supervisorProgram = (): string =>
  pathOf('supervisor.mjs', new URL(`./daemon/supervisor${extname(import.meta.url)}`, import.meta.url).href);

/** Marks this bundle as in use at `now`, since old ones are removed. */
export function keepBundle(now: Date): void {
  if (isBundled) utimesSync(dirname(fileURLToPath(import.meta.url)), now, now);
}
