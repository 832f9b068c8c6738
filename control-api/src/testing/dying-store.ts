/** Simulates a process crash just before or just after a chosen commit. */
import { type Store, StoreError, type Write } from '../ports/store.ts';

export interface CrashPoint {
  /** Crash at the nth commit that matches `counts`, starting from 1. */
  readonly at: number;
  readonly counts: (writes: readonly Write[]) => boolean;
  /** Whether that commit reaches the store before the crash. */
  readonly made: boolean;
}

/** Patches `store` so that every call fails from the chosen commit on, until `revive` is called. */
export function crashAtCommit(
  store: Store,
  { at, counts, made }: CrashPoint,
): { dead(): boolean; revive(): void } {
  const { get, list, commit } = store;
  let seen = 0;
  let dead = false;
  const unlessDead = () => {
    if (dead) throw new StoreError('the process is dead');
  };
  store.get = async (key) => {
    unlessDead();
    return get.call(store, key);
  };
  store.list = async (prefix) => {
    unlessDead();
    return list.call(store, prefix);
  };
  store.commit = async (writes, events) => {
    unlessDead();
    if (counts(writes)) seen += 1;
    if (seen < at) return commit.call(store, writes, events);
    dead = true;
    if (made) await commit.call(store, writes, events);
    throw new StoreError('the process died');
  };
  return { dead: () => dead, revive: () => Object.assign(store, { get, list, commit }) };
}
