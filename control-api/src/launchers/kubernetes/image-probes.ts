/** Runs the pods of image-probe.ts, and remembers the `VOLUME`s that they have found. */
import { messageOf } from '@skep/contract/unknown-values';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { LaunchError } from '../../ports/launcher.ts';
import { type KubernetesApi, KubernetesError } from './api.ts';
import { type imageProbePod, type Probe, type ProbedImage, resultOfProbe } from './image-probe.ts';
import type { PodWatch } from './pod-watch.ts';
import { endingOf, hasEnded, isNotInRegistry } from './status.ts';

interface ProbeComponents {
  readonly host: Host;
  readonly api: KubernetesApi;
  readonly pods: PodWatch;
  /** Waits for a pod as a launch does, and rejects with the same errors. */
  readonly awaitStart: (name: string, discard: () => Promise<void>) => Promise<void>;
}

type PodOfProbe = (probe: Probe & { id: string }) => ReturnType<typeof imageProbePod>;

const END_MS = 10_000;

/** The methods reject with `LaunchError` or `KubernetesError`. */
export class ImageProbes {
  readonly #components: ProbeComponents;
  readonly #podOf: PodOfProbe;
  readonly #volumes = new Map<string, string[]>();
  readonly #running = new Map<string, Promise<ProbedImage>>();
  /** By image, the id of a launch's probe that is slow to start. The next launch goes on with it. */
  readonly #waiting = new Map<string, string>();

  constructor(components: ProbeComponents, podOf: PodOfProbe) {
    this.#components = components;
    this.#podOf = podOf;
  }

  /** Always asks again, because the tag may have moved. Kubernetes goes on with a slow pull after the pod is gone. */
  async resolve(probe: Probe): Promise<string> {
    this.#volumes.delete(probe.image);
    return (await this.#probe(probe, { keepsSlowPod: false })).fixed;
  }

  async volumesOf(probe: Probe): Promise<string[]> {
    return this.#volumes.get(probe.image) ?? (await this.#probe(probe, { keepsSlowPod: true })).volumes;
  }

  /** Never rejects. A launch must not share this probe, because the copy on a Kubernetes node is enough for it. */
  isInRegistry(probe: Probe): Promise<boolean | undefined> {
    return this.#run({ ...probe, needsRegistry: true }, { keepsSlowPod: false }).then(
      () => true,
      (error) => (isNotInRegistry(messageOf(error)) ? false : undefined),
    );
  }

  #probe(probe: Probe, options: { keepsSlowPod: boolean }): Promise<ProbedImage> {
    const { image } = probe;
    if (!this.#running.has(image))
      this.#running.set(
        image,
        this.#run(probe, options).finally(() => this.#running.delete(image)),
      );
    return this.#running.get(image)!;
  }

  async #run(probe: Probe, { keepsSlowPod }: { keepsSlowPod: boolean }): Promise<ProbedImage> {
    const { image } = probe;
    const { host, api, pods, awaitStart } = this.#components;
    const slowId = probe.needsRegistry ? undefined : this.#waiting.get(image);
    if (slowId !== undefined) this.#waiting.delete(image);
    const id = slowId ?? toHex(host.random.bytes(16));
    const pod = this.#podOf({ ...probe, id });
    const { name } = pod.metadata;
    const remove = () => api.delete(`pods/${name}?gracePeriodSeconds=0`);
    try {
      if (!pods.get(name)) await api.create('pods', pod);
      await awaitStart(name, remove);
      await pods.until(name, hasEnded, END_MS);
      const result = resultOfProbe(pods.get(name));
      if (result === undefined) {
        const why = endingOf(pods.get(name), 0)?.evidence ?? 'it timed out';
        throw new LaunchError(
          'refused',
          `A pod with the image ${image} cannot run: ${why}. Check the image.`,
        );
      }
      for (const each of [image, result.fixed]) this.#volumes.set(each, result.volumes);
      return result;
    } catch (error) {
      const isSlow = error instanceof KubernetesError || (error as LaunchError).code === 'no-room';
      if (isSlow && keepsSlowPod) this.#waiting.set(image, id);
      throw error;
    } finally {
      if (this.#waiting.get(image) !== id) await remove();
    }
  }
}
