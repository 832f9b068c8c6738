/** Gives each node its secrets, and checks them before a machine starts or stops. */

import {
  formatMachineId,
  type Group,
  isPerNode,
  type KnownSecret,
  membersOf,
  type NodeTemplate,
  prefixOf,
  rulesOf,
  secretLimits,
  sourceFor,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { toBase64 } from '@skep/host/bytes';
import { KeyedQueue, mapLimit } from '@skep/host/timing';
import { type ClusterState, currentMachine, put } from '../decisions/state/decision.ts';
import { targetGroups, templateOf } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { Attempt, MachineRow } from '../decisions/state/rows.ts';
import type { SecretStore } from '../ports/secret-store.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { Clusters } from './clusters.ts';

/** One file of one node. */
interface SecretUse {
  readonly slot: string;
  readonly file: string;
  readonly source: string;
  readonly isOwn: boolean;
  readonly directory: string | undefined;
}

const READS_AT_ONCE = 16;

const keyOf = ({ directory, source }: SecretUse) => `${directory}\n${source}`;

function usesOf(template: NodeTemplate | undefined, slot: string): SecretUse[] {
  const { sources = {}, directory } = template?.machine.secrets ?? {};
  return Object.entries(sources).map(([file, source]) => ({
    slot,
    file,
    source: sourceFor(source, slot),
    isOwn: isPerNode(source),
    directory,
  }));
}

/** By group: the template that its new machines get. */
type Templates = ReadonlyMap<string, Pick<Group, 'template'>>;

/** Only programs have secrets, and their names say their groups. */
const usesIn = (groups: Templates, slot: string) => usesOf(groups.get(prefixOf(slot))?.template, slot);

/** The secrets that a cluster's nodes have now, and those that they get in an update. */
function usesInCluster(state: ClusterState): SecretUse[] {
  const future = new Set([...membersOf(state.about.spec).map(({ slot }) => slot), ...state.slots.keys()]);
  return [
    ...[...state.slots.values()].flatMap((row) => usesOf(templateOf(state, row), row.slot)),
    ...[...future].flatMap((slot) => usesIn(targetGroups(state.about), slot)),
  ];
}

const unavailable = ({ slot, file }: SecretUse, reason: string) =>
  new ProblemError({
    code: 'secret-unavailable',
    detail: `${slot} cannot get its secret \`${file}\`. ${reason}`,
  });

/** The result of `secretsFingerprint` for a machine that has these files. */
type FingerprintOf = (machine: Attempt & { clusterUid: string }, files: Record<string, string>) => string;

/** All methods reject with ProblemError `secret-unavailable`. */
export class Secrets {
  readonly #store: SecretStore | undefined;
  readonly #clusters: Clusters;
  /** Without this queue, two new clusters could both find the same secret unused. */
  readonly #queue = new KeyedQueue();

  readonly #fingerprintOf: FingerprintOf;
  /** By source: each value that it has had since the start. */
  readonly #values = new Map<string, KnownSecret[]>();
  #onRead: ((secret: KnownSecret) => void) | undefined;

  constructor(store: SecretStore | undefined, clusters: Clusters, fingerprintOf: FingerprintOf) {
    this.#store = store;
    this.#fingerprintOf = fingerprintOf;
    this.#clusters = clusters;
  }

  /** Sets the function that gets each new value. */
  onRead(listener: (secret: KnownSecret) => void): void {
    this.#onRead = listener;
  }

  /** Reads the secrets of all clusters that this control API has not read yet. Never rejects. */
  async readUnread(): Promise<void> {
    const uses = new Map(
      this.#clusters
        .all()
        .flatMap(usesInCluster)
        .map((use) => [keyOf(use), use]),
    );
    const unread = [...uses.values()].filter((use) => !this.#values.has(keyOf(use)));
    await mapLimit(unread, READS_AT_ONCE, (use) => this.#read(use).catch(() => undefined));
  }

  /** Each value that the secrets of a cluster's nodes have had since the start. */
  valuesIn(state: ClusterState): KnownSecret[] {
    const keys = new Set(usesInCluster(state).map(keyOf));
    return [...keys].flatMap((key) => this.#values.get(key) ?? []);
  }

  /** The values in base64, by the names of their files. */
  async filesOf(
    template: NodeTemplate,
    slot: string,
    read = (use: SecretUse) => this.#read(use),
  ): Promise<Record<string, string>> {
    const files = usesOf(template, slot).map(async (use) => [use.file, toBase64(await read(use))]);
    return Object.fromEntries(await Promise.all(files));
  }

  /**
   * Stores which machines of a lasting cluster have other values than the current ones. `reportedBy` returns a machine's own
   * fingerprint. A secret that cannot be read changes nothing, because a new machine could not get it either.
   */
  async markOutdated(
    record: ClusterRecord,
    reportedBy: (machine: MachineRow) => string | undefined,
  ): Promise<void> {
    const reads = new Map<string, Promise<Uint8Array>>();
    const readOnce = (use: SecretUse) => {
      const key = keyOf(use);
      if (!reads.has(key)) reads.set(key, this.#read(use));
      return reads.get(key)!;
    };
    const slots = rulesOf(record.about).protectsNodes ? [...record.slots.values()] : [];
    const nodes = slots
      .map((slot) => ({ template: templateOf(record, slot), machine: currentMachine(record, slot) }))
      .filter(({ machine }) => reportedBy(machine) !== undefined);
    await mapLimit(nodes, READS_AT_ONCE, async ({ template, machine }) => {
      const files = await this.filesOf(template, machine.slot, readOnce).catch(() => undefined);
      const reported = reportedBy(machine);
      if (files === undefined || reported === undefined) return;
      const hasOldSecrets = this.#fingerprintOf({ ...machine, clusterUid: record.uid }, files) !== reported;
      if (hasOldSecrets === (machine.hasOldSecrets ?? false)) return;
      await this.#clusters.transact(record, ({ machines }) => {
        const row = machines.get(formatMachineId(machine));
        return { answer: undefined, changes: row ? [put.machine({ ...row, hasOldSecrets })] : [] };
      });
    });
  }

  /** Calls `commit` if new machines with these templates can get their secrets. `slots` returns their names. */
  check<T>(
    cluster: string,
    groups: Templates,
    slots: () => readonly string[] | Promise<readonly string[]>,
    commit: () => Promise<T>,
  ): Promise<T> {
    if (!groups.values().some(({ template }) => template.machine.secrets)) return commit();
    return this.#queue.run('', async () => {
      const uses = (await slots()).flatMap((slot) => usesIn(groups, slot));
      this.#requireUnused(cluster, uses);
      const distinct = [...Map.groupBy(uses, ({ source }) => source).values()].map(([first]) => first!);
      for (let at = 0; at < distinct.length; at += READS_AT_ONCE) {
        const reads = distinct.slice(at, at + READS_AT_ONCE).map((use) => this.#read(use));
        const failure = (await Promise.allSettled(reads)).find((read) => read.status === 'rejected');
        if (failure) throw failure.reason;
      }
      return commit();
    });
  }

  /** Two nodes with one key would act as one member of their network. A validator could then sign twice. */
  #requireUnused(cluster: string, uses: readonly SecretUse[]): void {
    const store = this.#store;
    if (store?.identify === undefined) return;
    const wanted = Map.groupBy(uses, ({ source }) => store.identify!(source));
    for (const record of this.#clusters.all()) {
      const { name, state } = record.about;
      for (const other of name === cluster ? [] : usesInCluster(record)) {
        const use = wanted.get(store.identify(other.source))?.find(({ isOwn }) => isOwn || other.isOwn);
        if (use === undefined) continue;
        const advice =
          state === 'deleting'
            ? 'Wait until that is deleted.'
            : 'Name other secrets, or delete that cluster first.';
        throw unavailable(use, `${other.slot} of the cluster ${name} uses ${use.source}. ${advice}`);
      }
    }
  }

  async #read(use: SecretUse): Promise<Uint8Array> {
    if (this.#store === undefined) throw unavailable(use, 'This runner has no secrets.');
    const value = await this.#store.read(use.source, use.directory).catch((error) => {
      throw unavailable(use, messageOf(error));
    });
    if (value.length > secretLimits.bytes) throw unavailable(use, `${use.source} is larger than 1 MiB.`);
    this.#remember(use, toBase64(value));
    return value;
  }

  #remember(use: SecretUse, value: string): void {
    const values = this.#values.get(keyOf(use)) ?? [];
    if (values.some((each) => each.value === value)) return;
    const secret = { kind: 'secret', name: use.file, value } as const;
    this.#values.set(keyOf(use), [...values, secret]);
    this.#onRead?.(secret);
  }
}
