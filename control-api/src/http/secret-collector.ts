/** Collects the values of `env` and `secrets` that the control API has seen since its start. They stay in memory. */
import type { NewStudy } from '@skep/contract';
import { envIn, KnownSecrets } from '@skep/contract/cluster/known-secrets';
import { readYaml, YamlError } from '@skep/contract/yaml/read-yaml';
import { type ClusterState, storedSpecs } from '../decisions/decision.ts';
import { templateOf } from '../decisions/groups.ts';
import type { MachineRow, SlotRow } from '../decisions/rows.ts';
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
  readonly #seen = new WeakSet<object>();
  #reading: { done: Promise<void>; atMs: number } | undefined;

  constructor(components: Components) {
    this.#components = components;
    components.secrets.onRead((secret) => this.known.add(secret));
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

  #learn(source: object, fields: () => unknown): void {
    if (this.#seen.has(source)) return;
    for (const secret of envIn(fields())) this.known.add(secret);
    this.#seen.add(source);
  }
}
