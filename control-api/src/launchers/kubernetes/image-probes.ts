/** Runs the pods of image-probe.ts, and remembers the `VOLUME`s that they have found. */
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { LaunchError } from '../../ports/launcher.ts';
import { type KubernetesApi, KubernetesError } from './api.ts';
import { type imageProbePod, type ProbedImage, resultOfProbe } from './image-probe.ts';
import type { PodWatch } from './pod-watch.ts';
import { endingOf, hasEnded } from './status.ts';

interface ProbeComponents {
  readonly host: Host;
  readonly api: KubernetesApi;
  readonly pods: PodWatch;
  /** Waits for a pod as a launch does, and rejects with the same errors. */
  readonly awaitStart: (name: string, discard: () => Promise<void>) => Promise<void>;
}

type PodOfProbe = (probe: { image: string; id: string }) => ReturnType<typeof imageProbePod>;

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
  async resolve(image: string): Promise<string> {
    this.#volumes.delete(image);
    return (await this.#probe(image, { keepsSlowPod: false })).fixed;
  }

  async volumesOf(image: string): Promise<string[]> {
    return this.#volumes.get(image) ?? (await this.#probe(image, { keepsSlowPod: true })).volumes;
  }

  #probe(image: string, options: { keepsSlowPod: boolean }): Promise<ProbedImage> {
    if (!this.#running.has(image))
      this.#running.set(
        image,
        this.#run(image, options).finally(() => this.#running.delete(image)),
      );
    return this.#running.get(image)!;
  }

  async #run(image: string, { keepsSlowPod }: { keepsSlowPod: boolean }): Promise<ProbedImage> {
    const { host, api, pods, awaitStart } = this.#components;
    const id = this.#waiting.get(image) ?? toHex(host.random.bytes(16));
    this.#waiting.delete(image);
    const pod = this.#podOf({ image, id });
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
      if (!this.#waiting.has(image)) await remove();
    }
  }
}
