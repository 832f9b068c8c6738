/** The secrets of programs on a local runner, which are files of this computer. */
import { readFile, realpath, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { secretLimits } from '@skep/contract';
import { ownSecretError, type SecretStore } from '@skep/control-api';

/** `own` has the files and folders in which the control API keeps its own secrets. */
export function localSecretStore(own: readonly string[]): SecretStore {
  return {
    async read(source, directory) {
      const path = resolve(directory ?? '/', source);
      const explain = ({ code }: NodeJS.ErrnoException): never => {
        throw new Error(
          code === 'ENOENT'
            ? `The file ${path} does not exist. Create it.`
            : `Skep cannot read ${path} (${code}).`,
        );
      };
      const target = await realpath(path).catch(explain);
      const forbidden = await Promise.all(own.map((each) => realpath(each).catch(() => each)));
      if (forbidden.some((each) => `${target}/`.startsWith(`${each}/`))) throw ownSecretError(path);
      const stats = await stat(target);
      if (!stats.isFile() || stats.size > secretLimits.bytes)
        throw new Error(`${path} is not a file of at most 1 MiB.`);
      return readFile(target).catch(explain);
    },
  };
}
