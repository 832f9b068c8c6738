/** Downloads the image and the files of a program's next version beside the present ones, so that a failure stops nothing. */
import type { Download, ProgramStatus, RunProgram } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { KeyedQueue, sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';
import { downloadFiles, withRetries } from './group-files.ts';

/** These take about half a minute. A registry may throttle, but a wrong name should fail soon. */
const IMAGE_TRIES = 6;
/** A command that has just begun in the old container may finish there. */
const OLD_CONTAINER_MS = 3_000;

export class Downloads {
  /** The result of the latest download that has ended. */
  result: ProgramStatus['download'];
  /** The image in use, and its container. That has no name while it is the machine's first one. */
  image: string | undefined;
  container: string | undefined;
  /** The digest of that image, once the machine has told it. */
  digest: string | undefined;
  readonly #context: MachineContext;
  readonly #closing: AbortSignal;
  /** The node has only one place for the next version, so the downloads take turns. */
  readonly #queue = new KeyedQueue();
  #packs: string | undefined;
  #nextFiles: { readonly packs: string; readonly install: () => Promise<void> } | undefined;
  #nextImage: { readonly image: string; readonly container: string } | undefined;
  #latest = new AbortController();
  #update: number | undefined;

  constructor(context: MachineContext, closing: AbortSignal) {
    this.#context = context;
    this.#closing = closing;
    this.image = context.config.image;
  }

  /** Begins the download that an update announces, once for each update. */
  fetchInAdvance(next: NonNullable<RunProgram['next']>): void {
    if (next.update === this.#update) return;
    this.#update = next.update;
    void this.fetch(next).catch(() => undefined);
  }

  /** Ends the download in progress, because nobody needs its version any more. */
  cancel(): void {
    this.#latest.abort();
  }

  /** Downloads the parts that the node lacks, and sets `result`. Rejects if that fails, or is cancelled. */
  async fetch(wanted: Download & { update?: number | undefined }): Promise<void> {
    this.cancel();
    this.#latest = new AbortController();
    const signal = AbortSignal.any([this.#closing, this.#latest.signal]);
    const report = (problem?: string) => {
      this.result = defined({ specVersion: wanted.specVersion, update: wanted.update, problem });
      this.#context.reportNow();
    };
    try {
      await this.#queue.run('', () => this.#download(wanted, signal));
      if (wanted.update !== undefined || this.result?.problem !== undefined) report();
    } catch (error) {
      if (!signal.aborted)
        report(
          messageOf(error)
            .replace(/\p{Cc}/gu, ' ')
            .slice(0, 400)
            .toWellFormed(),
        );
      throw error;
    }
  }

  async #download({ packs, image, specVersion, imageGrant }: Download, signal: AbortSignal): Promise<void> {
    const { images } = this.#context;
    if (packs !== undefined && ![this.#packs, this.#nextFiles?.packs].includes(String(packs))) {
      this.#nextFiles = undefined;
      this.#nextFiles = { packs: String(packs), install: await downloadFiles(this.#context, packs, signal) };
    }
    if (images === undefined || image === undefined || [this.image, this.#nextImage?.image].includes(image))
      return;
    this.#nextImage = undefined;
    const container = await withRetries(
      this.#context,
      { subject: 'the image', tries: IMAGE_TRIES, signal },
      () => images.prepare({ image, specVersion, imageGrant: imageGrant! }, signal),
    );
    this.#nextImage = { image, container };
  }

  /** Puts a fetched version in the place of the present one. The program must be down. */
  async install({ packs, image }: Download): Promise<void> {
    const { host, images, log } = this.#context;
    if (packs !== undefined && String(packs) !== this.#packs) {
      await this.#nextFiles!.install();
      this.#nextFiles = undefined;
    }
    this.#packs = packs && String(packs);
    if (images === undefined) return;
    this.digest = await images.identify(image!).catch(() => undefined);
    if (image === this.image) return;
    this.image = image;
    this.container = this.#nextImage!.container;
    this.#nextImage = undefined;
    void this.#queue
      .run('', () => sleep(host.clock, OLD_CONTAINER_MS, this.#closing).then(() => images.use()))
      .catch(
        (error) => this.#closing.aborted || log.warn(`Cannot remove the old container: ${messageOf(error)}`),
      );
  }
}
