import type { Tables } from '@skep/control-api/decisions';
import type { Lab } from './lab.ts';

/** Changes the rows of a commit. The control API keeps the same objects, so it acts on the changed rows. */
export type Bug = (rows: Partial<Tables>, about: Tables['about']) => void;

export function plant({ world: { store } }: Lab, bug: Bug): void {
  const commit = store.commit.bind(store);
  let about: Tables['about'] | undefined;
  store.commit = (writes, events) => {
    const rows = Object.fromEntries(
      writes.flatMap((write) => ('put' in write ? [[write.key.split('/')[2], write.put]] : [])),
    );
    about = rows.about ?? about;
    // The entry of the audit record comes before the cluster's first rows.
    if (about) bug(rows, about);
    return commit(writes, events);
  };
}
