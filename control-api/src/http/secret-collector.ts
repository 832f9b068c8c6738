/** Collects the values of `env` and `secrets` that the control API has seen since its start. They stay in memory. */
import type { KnownSecret, NewStudy } from '@skep/contract';
import { envIn, KnownSecrets } from '@skep/contract/cluster/known-secrets';
import { readYaml, YamlError } from '@skep/contract/yaml/read-yaml';
import { toHex } from '@skep/host/bytes';
import { type ClusterState, storedSpecs } from '../decisions/state/decision.ts';
import { templateOf } from '../decisions/state/groups.ts';
import type { MachineRow, SlotRow } from '../decisions/state/rows.ts';
import type { HandlerComponents } from './handler-types.ts';

type Components = Pick<HandlerComponents, 'host' | 'clusters' | 'secrets' | 'studies'>;

/** Interval between attempts to read the secrets that no node has fetched since the start. */
const READ_MS = 60_000;

function fieldsOf({ scenario, vary }: NewStudy): unknown[] {
  try {
    return [readYaml(scenario).value, vary];
  } catch (error) {
    // An earlier release may have accepted this text. Its study cannot be planned any more, so it has no answers.
    if (error instanceof YamlError) return [vary];
    throw error;
  }
}

/** A control API that has started at `startedMs` knows only the values that the secrets have had since then. */
export function mayQuoteUnknownSecrets(
  state: ClusterState,
  slot: SlotRow,
  machine: MachineRow,
  startedMs: number,
): boolean {
  const isReplaced = machine.generation < slot.generation;
  const mayBeOld =
    machine.hasOldSecrets || (isReplaced && templateOf(state, slot).machine.secrets !== undefined);
  return mayBeOld && machine.sinceMs < startedMs;
}

export class SecretCollector {
  readonly known = new KnownSecrets();
  readonly #components: Components;
  readonly #key: Uint8Array;
  readonly #seen = new WeakSet<object>();
  /** Saves hashing each value again for each call of a run. */
  readonly #hashes = new WeakMap<KnownSecret, string>();
  #reading: { done: Promise<void>; atMs: number } | undefined;

  constructor(components: Components, key: Uint8Array) {
    this.#key = key;
    this.#components = components;
    components.secrets.onRead((secret) => {
      this.known.add(secret);
      this.#hashes.set(secret, this.#hash(secret.value));
    });
  }

  /** Adds the `env` of new specs and studies. It is cheap if there are none. */
  learnEnv(): void {
    const { clusters, studies } = this.#components;
    for (const spec of clusters.all().flatMap(storedSpecs)) this.#learn(spec, () => spec);
    for (const request of studies?.requests() ?? []) this.#learn(request, () => fieldsOf(request));
  }

  /** Running nodes have their secrets already, so a restarted control API must read them itself. */
  learnSecrets(): Promise<void> {
    const { host, secrets } = this.#components;
    const atMs = host.clock.now();
    if (this.#reading === undefined || atMs - this.#reading.atMs > READ_MS)
      this.#reading = { done: secrets.readUnread(), atMs };
    return this.#reading.done;
  }

  /** The part of the list that belongs to one cluster. `version` changes with it. */
  ofCluster(state: ClusterState): { version: string; secrets: KnownSecret[] } {
    const secrets = [...envIn(storedSpecs(state)), ...this.#components.secrets.valuesIn(state)];
    const version = this.#hash(JSON.stringify(secrets.map((each) => this.#hashes.get(each) ?? each)));
    return { version, secrets };
  }

  /** A version appears in URLs. Without the key, it does not help to guess a password. */
  #hash(text: string): string {
    const message = new TextEncoder().encode(`known secrets\n${text}`);
    return toHex(this.#components.host.compute.hmacSha256(this.#key, message));
  }

  #learn(source: object, fields: () => unknown): void {
    if (this.#seen.has(source)) return;
    for (const secret of envIn(fields())) this.known.add(secret);
    this.#seen.add(source);
  }
}
