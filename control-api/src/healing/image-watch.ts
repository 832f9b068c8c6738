/** Asks the runner to keep the images of each lasting cluster. Notices a deleted image before a node needs it. */
import { rulesOf } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock, Timer } from '@skep/host';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import {
  decideMissingImages,
  imagesToKeep,
  missingImagesOf,
  slotsByImage,
} from '../decisions/nodes/needed-images.ts';
import { templateOf } from '../decisions/state/groups.ts';
import type { Launcher } from '../ports/launcher.ts';

interface Components {
  readonly clock: Clock;
  readonly clusters: Clusters;
  readonly launcher: Launcher;
}

const TICK_MS = 500;
/** On Kubernetes, each check starts a pod. */
const CHECK_MS = 600_000;
/** While an image is missing, or after an error. */
const RECHECK_MS = 60_000;

interface Watch {
  /** The images that the runner has last been asked to keep. */
  kept?: string;
  checkAtMs: number;
  isBusy?: boolean;
}

export class ImageWatch {
  readonly #components: Components;
  readonly #onError: (message: string) => void;
  readonly #watches = new WeakMap<ClusterRecord, Watch>();
  #timer: Timer | undefined;

  constructor(components: Components, onError: (message: string) => void) {
    this.#components = components;
    this.#onError = onError;
  }

  start(): void {
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #tick(): void {
    const { clock, clusters } = this.#components;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    for (const record of clusters.all()) {
      if (record.about.state !== 'active' || !rulesOf(record.about).protectsNodes) continue;
      const watch = this.#watches.get(record) ?? { checkAtMs: clock.now() + RECHECK_MS };
      this.#watches.set(record, watch);
      if (!watch.isBusy) void this.#tend(record, watch);
    }
  }

  async #tend(record: ClusterRecord, watch: Watch): Promise<void> {
    const { clock, launcher } = this.#components;
    const images = imagesToKeep(record);
    const isDue = clock.now() >= watch.checkAtMs;
    if (!isDue && watch.kept === JSON.stringify(images)) return;
    watch.kept = JSON.stringify(images);
    watch.isBusy = true;
    try {
      await launcher.keepImages?.(record.uid, images);
      if (isDue) watch.checkAtMs = clock.now() + ((await this.#check(record)) ? CHECK_MS : RECHECK_MS);
    } catch (error) {
      this.#onError(`could not look after the images of ${record.about.name}, retrying: ${messageOf(error)}`);
      watch.checkAtMs = clock.now() + RECHECK_MS;
    } finally {
      watch.isBusy = false;
    }
  }

  /** Resolves with true if no image is missing. Without an answer for an image, the previous one stays. */
  async #check(record: ClusterRecord): Promise<boolean> {
    const { clusters, launcher } = this.#components;
    const before = missingImagesOf(record).map(({ image }) => image);
    const missing: string[] = [];
    for (const [image, [first]] of slotsByImage(record)) {
      const exists = await launcher
        .imageExists?.(image, templateOf(record, first!).machine.serviceAccount)
        .catch(() => undefined);
      if (!(exists ?? !before.includes(image))) missing.push(image);
    }
    await clusters.transact(record, (state) => decideMissingImages(state, missing));
    return missing.length === 0;
  }
}
