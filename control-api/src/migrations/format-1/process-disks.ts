/** On processes, a disk was the folder `data` of its slot. One rename moves it to today's place. */
import { existsSync } from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Namespaces } from '@skep/linux/namespaces';
import { ProcessDirectories } from '../../launchers/process/directories.ts';
import { ProcessDisks } from '../../launchers/process/disks.ts';
import type { AdoptDisks } from './old-disks.ts';

export function adoptProcessDisks(machinesDirectory: string): AdoptDisks {
  const directories = new ProcessDirectories(machinesDirectory);
  const store = new ProcessDisks(machinesDirectory);
  return async ({ name, uid, createdAtMs, disks }) => {
    // The new agents would otherwise run in the shared process of the old build.
    await new Namespaces([], () => '').forget(directories.network(uid));
    for (const { slot, address } of disks) {
      // With this id, `SKEP_DATA` keeps its path. The data of a program with its own user is already there.
      const id = `skep-${name}-${slot}-${uid.slice(0, 8)}`;
      const { own, ofUser } = store.placesOf({ id, slot });
      const old = join(directories.slot({ clusterUid: uid, slot }), 'data');
      if (![old, own, ofUser].some((path) => existsSync(path))) continue;
      await mkdir(dirname(own), { recursive: true, mode: 0o700 });
      if (existsSync(old)) await rename(old, own);
      await store.record(id, { cluster: name, slot, createdAtMs, createdBy: uid, address });
    }
  };
}
