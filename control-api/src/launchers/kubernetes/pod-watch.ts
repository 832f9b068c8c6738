/** Keeps a copy of all pods of a control API, with one list and one watch. */
import type { Clock } from '@skep/host';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import { Wakeups } from '../../basics/wakeups.ts';
import { labels } from '../docker/naming.ts';
import type { KubernetesApi } from './api.ts';
import { provesEnd } from './end-check.ts';
import { containersOf, type Pod } from './status.ts';

const retry: Backoff = { firstMs: 100, maxMs: 5_000 };
/** Kubernetes itself finds a dead node within this time. */
const SILENT_NODE_MS = 60_000;
const MAX_DELETED = 10_000;

export class PodWatch {
  readonly #clock: Clock;
  readonly #api: KubernetesApi;
  readonly #path: string;
  readonly #onChange: (token: string, pod: Pod | undefined) => void;
  readonly #wakeups: Wakeups;
  readonly #pods = new Map<string, Pod>();
  /** The last state of the latest deleted pods. A forced deletion does not wait for their end. */
  readonly #deleted = new Map<string, 'ended' | 'forced' | 'unknown'>();
  readonly #closed = new AbortController();
  /** The time of each Kubernetes node's last status update. */
  readonly #heardAtMs = new Map<string, number>();
  readonly #silentUntilMs = new Map<string, number>();
  #started: Promise<void> | undefined;
  #version = '';

  constructor(
    components: { clock: Clock; api: KubernetesApi },
    options: { release: string; onChange: (token: string, pod: Pod | undefined) => void },
  ) {
    this.#clock = components.clock;
    this.#api = components.api;
    this.#path = `pods?labelSelector=${labels.owner}=${options.release}`;
    this.#onChange = options.onChange;
    this.#wakeups = new Wakeups(components.clock);
  }

  /** Resolves once the copy is complete. Idempotent. */
  start(): Promise<void> {
    this.#started ??= this.#list().then(
      () => void this.#follow(),
      (error) => {
        this.#started = undefined;
        throw error;
      },
    );
    return this.#started;
  }

  close(): void {
    this.#closed.abort();
    this.#wakeups.close();
  }

  get(name: string): Pod | undefined {
    return this.#pods.get(name);
  }

  /** Whether this process has seen the end of the pod's containers. */
  hasSeenEnd(name: string): boolean {
    const pod = this.#pods.get(name);
    return pod ? provesEnd(pod) : this.#deleted.get(name) === 'ended';
  }

  /** Whether this process has seen the pod go before its containers had ended. */
  wasForced(name: string): boolean {
    return this.#deleted.get(name) === 'forced';
  }

  all(): Pod[] {
    return [...this.#pods.values()];
  }

  /** Waits until the pod meets the condition. Returns false after the timeout. */
  async until(name: string, isMet: (pod: Pod | undefined) => unknown, timeoutMs: number): Promise<boolean> {
    const endMs = this.#clock.now() + timeoutMs;
    while (!isMet(this.#pods.get(name))) {
      if (this.#clock.now() >= endMs || this.#wakeups.closed) return false;
      await this.#wakeups.wait([name], endMs - this.#clock.now());
    }
    return true;
  }

  /** Call this when a Kubernetes node is late. Returns false if it has updated any pod since `sinceMs`. */
  suspect(node: string, sinceMs: number): boolean {
    if ((this.#heardAtMs.get(node) ?? -Infinity) > sinceMs) return false;
    this.#silentUntilMs.set(node, this.#clock.now() + SILENT_NODE_MS);
    return true;
  }

  /** The Kubernetes nodes that were late, and have been silent since. */
  silentNodes(): string[] {
    return [...this.#silentUntilMs].flatMap(([node, untilMs]) => (untilMs > this.#clock.now() ? node : []));
  }

  async #list(): Promise<void> {
    const { items, metadata } = (await this.#api.get<{ items: Pod[]; metadata: Pod['metadata'] }>(
      this.#path,
    ))!;
    const names = new Set(items.map((pod) => pod.metadata.name));
    for (const [name, pod] of this.#pods) if (!names.has(name)) this.#remove(pod, 'unknown');
    for (const pod of items) this.#update(pod);
    this.#version = metadata.resourceVersion;
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closed;
    const onEvent = (type: string, pod: Pod) => {
      this.#update(pod);
      if (type === 'DELETED') this.#remove(pod, 'forced');
      this.#version = pod.metadata.resourceVersion;
    };
    for (let failures = 0; !signal.aborted; ) {
      try {
        if (failures > 0) await this.#list();
        await this.#api.watch(`${this.#path}&resourceVersion=${this.#version}`, onEvent, signal);
        failures = 0;
      } catch {
        await sleep(this.#clock, backoffMs(retry, failures++), signal).catch(() => undefined);
      }
    }
  }

  #update({
    metadata,
    spec: { nodeName, volumes = [], initContainers = [], containers = [] },
    status,
  }: Pod): void {
    // The spec and the managed fields are most of a pod's size.
    const spec = {
      nodeName,
      volumes: volumes.filter((volume) => volume.persistentVolumeClaim),
      containers: [...initContainers, ...containers].map(({ name, image, imagePullPolicy }) => ({
        name,
        image,
        imagePullPolicy,
      })),
    };
    const pod = { metadata: { ...metadata, managedFields: undefined }, spec, status };
    // Only the kubelet changes the states of containers.
    const states = (of?: Pod) => JSON.stringify(of ? containersOf(of).map(({ state }) => state) : []);
    if (nodeName !== undefined && states(pod) !== states(this.#pods.get(metadata.name))) {
      this.#heardAtMs.set(nodeName, this.#clock.now());
      this.#silentUntilMs.delete(nodeName);
    }
    this.#pods.set(metadata.name, pod);
    this.#wakeups.wake(metadata.name);
    this.#onChange(metadata.annotations?.[labels.token] ?? '', pod);
  }

  #remove({ metadata: { name, annotations } }: Pod, unlessEnded: 'forced' | 'unknown'): void {
    this.#deleted.set(name, this.hasSeenEnd(name) ? 'ended' : unlessEnded);
    if (this.#deleted.size > MAX_DELETED) this.#deleted.delete(this.#deleted.keys().next().value!);
    this.#pods.delete(name);
    this.#wakeups.wake(name);
    this.#onChange(annotations?.[labels.token] ?? '', undefined);
  }
}
