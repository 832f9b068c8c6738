/**
 * A copy of the control API's rows, built by observing commits. If a cluster is deleted and created again, it
 * gets a new uid. Accessors refer to the newest cluster unless they take a uid.
 */
import type { Address, Revision, RingConfiguration } from '@skep/contract';
import type {
  EffectRow,
  LeaseRow,
  MachineRef,
  MachineRow,
  NewEvent,
  RedeploymentRow,
  SlotRow,
} from '@skep/control-api';
import { addressOf, type TorrentRow, type UpdateRow } from '@skep/control-api/decisions';
import type { Committed } from './store.ts';

interface Tables {
  readonly lease: LeaseRow;
  readonly ring: RingConfiguration;
  readonly slots: SlotRow;
  readonly machines: MachineRow;
  readonly effects: EffectRow;
  readonly redeployments: RedeploymentRow;
  readonly torrents: TorrentRow;
  readonly baseRevision: Revision;
  readonly update: UpdateRow;
}

/** A change to one row of cluster `uid`. `before` is undefined for an insert, and `after` for a delete. */
export type RowChange = {
  readonly [T in keyof Tables]: {
    readonly uid: string;
    readonly table: T;
    readonly before: Tables[T] | undefined;
    readonly after: Tables[T] | undefined;
  };
}[keyof Tables];

type Rows = { readonly [T in keyof Tables]: Map<string, Tables[T]> };

export class Ledger {
  readonly #clusters = new Map<string, Rows>();
  #rows = noRows();
  #uid: string | undefined;
  readonly events: NewEvent[] = [];
  /** When the lease was last granted or renewed, in virtual ms. */
  leaseGrantedAtMs = Number.NEGATIVE_INFINITY;
  /** When the control API decided on the latest commit. A store that hangs applies it much later. */
  decidedAtMs = 0;

  /** The uid of the newest cluster, even if it was deleted. Undefined until a cluster is created. */
  get uid(): string | undefined {
    return this.#uid;
  }

  get lease(): LeaseRow | undefined {
    return this.#rows.lease.values().next().value;
  }

  get ring(): RingConfiguration | undefined {
    return this.#rows.ring.values().next().value;
  }

  get update(): UpdateRow | undefined {
    return this.#rows.update.values().next().value;
  }

  get torrents(): readonly TorrentRow[] {
    return [...this.#rows.torrents.values()];
  }

  /** By slot name. */
  get slots(): ReadonlyMap<string, SlotRow> {
    return this.#rows.slots;
  }

  redeployment(slot: string, toGeneration: number): RedeploymentRow | undefined {
    return this.#rows.redeployments.get(`${slot}@${toGeneration}`);
  }

  get effectCount(): number {
    return this.#rows.effects.size;
  }

  machine(slot: string, generation: number): MachineRow | undefined {
    return this.#rows.machines.get(`${slot}@${generation}`);
  }

  /** Returns the machine row of the slot's current generation. */
  current(slot: SlotRow): MachineRow | undefined {
    return this.machine(slot.slot, slot.generation);
  }

  /** The address that the control API gives out for the slot's current machine. */
  addressOf(name: string): Address | undefined {
    const slot = this.slots.get(name);
    return slot && addressOf(this.#rows, slot);
  }

  /** Whether a machine row or a pending effect (a launcher call) tracks this machine. */
  knows({ clusterUid, slot, generation, attempt }: MachineRef): boolean {
    const { machines, effects } = this.#clusters.get(clusterUid) ?? noRows();
    const row = machines.get(`${slot}@${generation}`);
    if (row?.attempt === attempt && !row.gone) return true;
    for (const effect of effects.values()) {
      if (effect.slot === slot && effect.generation === generation && effect.attempt === attempt) return true;
    }
    return false;
  }

  /** Applies a commit made at virtual time `nowMs`, and returns the changed rows. */
  apply({ writes, events, sentAtMs }: Committed, nowMs: number): readonly RowChange[] {
    this.decidedAtMs = sentAtMs;
    this.events.push(...events);
    const changes: RowChange[] = [];
    for (const { key, put, remove } of writes) {
      const [, uid = '', table, ...rest] = key.split('/');
      if (table === undefined || !Object.hasOwn(this.#rows, table)) continue;
      if (put === undefined && remove === undefined) continue;
      const rows = this.#rowsOf(uid)[table as keyof Tables] as Map<string, unknown>;
      const id = rest.join('/');
      const before = rows.get(id);
      if (put === undefined) rows.delete(id);
      else rows.set(id, put);
      if (table === 'lease') this.leaseGrantedAtMs = nowMs;
      changes.push({ uid, table, before, after: put } as unknown as RowChange);
    }
    return changes;
  }

  #rowsOf(uid: string): Rows {
    let rows = this.#clusters.get(uid);
    if (rows === undefined) {
      rows = noRows();
      this.#clusters.set(uid, rows);
      this.#rows = rows;
      this.#uid = uid;
    }
    return rows;
  }
}

function noRows(): Rows {
  return {
    lease: new Map(),
    ring: new Map(),
    slots: new Map(),
    machines: new Map(),
    effects: new Map(),
    redeployments: new Map(),
    torrents: new Map(),
    baseRevision: new Map(),
    update: new Map(),
  };
}
