import { isTable, readRow } from '../clusters/stored-rows.ts';
import type { NewEvent, Write } from '../ports/store.ts';
import { MemoryStore } from '../stores/memory.ts';

/**
 * Throws for each row of a cluster that its schema would refuse. In production, only the next start would
 * notice that.
 */
export class CheckedStore extends MemoryStore {
  override commit(writes: readonly Write[], events?: readonly NewEvent[]): Promise<boolean> {
    for (const { key, put } of writes) {
      const [kind, , table = ''] = key.split('/');
      if (put !== undefined && kind === 'cluster' && isTable(table))
        readRow(table, { key, value: JSON.parse(JSON.stringify(put)) });
    }
    return super.commit(writes, events);
  }
}
