/** Repeats the check of files that change while Skep hashes them, but not for ever. */
import type { Clock } from '@skep/host';
import { contentKeepsChanging } from '../status.ts';
import type { PieceStore } from './piece-store.ts';
import type { ContentChange } from './piece-store-types.ts';

const FREE_REREAD_MS = 250;
const MIN_RECHECKS = 5;
/** On a disk with coarse file times, a new file appears to change for a few seconds. */
const MIN_RECHECK_MS = 6_000;

/** Returns a function to call before each repeated check. It returns false when it is time to give up. */
export function limitRechecks(clock: Clock): () => boolean {
  let count = 0;
  let firstMs: number | undefined;
  return () => {
    firstMs ??= clock.now();
    return ++count <= MIN_RECHECKS || clock.now() - firstMs < MIN_RECHECK_MS;
  };
}

/**
 * The share of the new pieces that the final check reads back, from 0 to 1. It is 1 if that adds little to the
 * download time. It then falls gradually, so that a slightly slower download never takes much longer.
 */
export function shareToReread(rereadMs: number, downloadMs: number): number {
  const affordableMs = Math.max(FREE_REREAD_MS, downloadMs / 10);
  return Math.min(1, Math.max(0, (3 * affordableMs) / rereadMs - 2));
}

interface FinishedDownload {
  readonly tookMs: number;
  /** False once a piece is lost, or the torrent fails or stops. */
  isDownloaded(): boolean;
  onChange(change: ContentChange | undefined): void;
  createFiles(): Promise<void>;
}

/** Checks and repairs the files after the last piece. Rejects with TorrentError if they keep changing. */
export async function runFinalCheck(
  clock: Clock,
  store: PieceStore,
  download: FinishedDownload,
): Promise<void> {
  const mayRecheck = limitRechecks(clock);
  const writtenShare = shareToReread(store.rereadMs, download.tookMs);
  let change = await store.scan({ writtenShare, checkExisting: true });
  for (;;) {
    download.onChange(change);
    if (!download.isDownloaded()) return;
    const paths = await store.pathsToRepair();
    if (!download.isDownloaded() || (change === undefined && paths.length === 0)) return;
    if (!mayRecheck()) throw contentKeepsChanging(change?.files ?? paths);
    if (paths.length > 0) await download.createFiles();
    if (!download.isDownloaded()) return;
    change = await store.scan({});
  }
}
