/**
 * The state machine of one file of a torrent. It decides whether the next run may write to the file.
 *
 * ```text
 *         modified, resumed             differs
 *   own ───────────────────▶ changed ─────────────▶ foreign
 *       ◀───────────────────         ◀─────────────
 *              removed                  cleared
 * ```
 *
 * A file that Skep owns can also become foreign directly, and `cleared` then returns it to `own`.
 */
import type { FileStat } from '@skep/host';

/** The resume state's entry for a file. A file without an entry does not belong to Skep. */
export type FileRecord =
  /** The file did not exist, and Skep was about to create it. */
  | { readonly kind: 'missing' }
  /** Skep flushed the file. Its saved pieces are valid for as long as it has this `FileStat.identity`. */
  | { readonly kind: 'synced'; readonly identity: string }
  /** The file with this inode belongs to Skep, but the saved pieces say nothing about its content. */
  | { readonly kind: 'stale'; readonly inode: string };

export type FileState =
  /** As far as Skep knows, no other program has written to the file. It may be missing. */
  | { readonly kind: 'own' }
  /** The file may contain a user's edits. `before` is its record from before the change. */
  | { readonly kind: 'changed'; readonly before: FileRecord }
  /** The file belongs to another program, or Skep cannot tell yet. */
  | { readonly kind: 'foreign'; readonly before?: FileRecord };

export type FileEvent =
  /** At startup, the file no longer matches its record. */
  | { readonly kind: 'resumed'; readonly record: FileRecord }
  /** A scan found a change that Skep did not make. `record` describes the file at the previous scan. */
  | { readonly kind: 'modified'; readonly record: FileRecord }
  /** A scan found that the file is gone. */
  | { readonly kind: 'removed' }
  /** A check or a refused write showed that the file may hold another program's data. */
  | { readonly kind: 'differs' }
  /** A check found no data of another program. */
  | { readonly kind: 'cleared' };

export const own: FileState = { kind: 'own' };

/** Returns a file's state after an event. Only `cleared` ends the state `foreign`. */
export function nextState(state: FileState, event: FileEvent): FileState {
  const before = state.kind === 'own' ? undefined : state.before;
  const isForeign = state.kind === 'foreign';
  switch (event.kind) {
    case 'resumed':
      return { kind: isForeign ? 'foreign' : 'changed', before: event.record };
    case 'modified':
      return { kind: isForeign ? 'foreign' : 'changed', before: before ?? event.record };
    case 'removed':
      return isForeign ? { kind: 'foreign' } : own;
    case 'differs':
      return { kind: 'foreign', before };
    case 'cleared':
      return before === undefined ? own : { kind: 'changed', before };
  }
}

/**
 * Returns the record to save for a file. A changed file keeps its earlier record until it is complete, so that the
 * next run sees the change too and overwrites only zeros.
 */
export function recordToSave(
  state: FileState,
  stat: FileStat | undefined,
  isComplete: boolean,
): FileRecord | undefined {
  if (state.kind === 'foreign') return undefined;
  return state.kind === 'changed' && !isComplete ? state.before : recordOf(stat);
}

export function recordOf(stat: FileStat | undefined): FileRecord {
  return stat === undefined ? { kind: 'missing' } : { kind: 'synced', identity: stat.identity };
}

/** Whether the record has the identity of this file. */
export function hasIdentity(record: FileRecord | undefined, stat: FileStat | undefined): boolean {
  return record?.kind === 'synced' && record.identity === stat?.identity;
}

/** Whether the file is certainly as recorded. An identity without an inode is too imprecise to trust. */
export function isUnchanged(record: FileRecord | undefined, stat: FileStat): boolean {
  return hasIdentity(record, stat) && inodeOf(stat.identity) !== '' && stat.hidesWrites !== true;
}

/** The inode of a recorded file, or undefined if no file existed. */
export function recordedInode(record: FileRecord | undefined): string | undefined {
  if (record?.kind === 'synced') return inodeOf(record.identity);
  return record?.kind === 'stale' ? record.inode : undefined;
}

export function inodeOf(identity: string): string {
  return identity.slice(0, identity.indexOf(':'));
}

/** Whether the file at this path was created, removed or replaced. */
export function isReplaced(before: FileStat | undefined, now: FileStat | undefined): boolean {
  return recordedInode(recordOf(before)) !== recordedInode(recordOf(now));
}
