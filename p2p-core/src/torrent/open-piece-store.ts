/** Opens a torrent's piece store from its resume state. */
import type { Host } from '../host/host.ts';
import { Bitfield } from './bitfield.ts';
import { statFiles } from './disk-scan.ts';
import { placeFiles } from './file-places.ts';
import { inodeOf, knownPieces, recordedFiles } from './known-pieces.ts';
import { PieceStore } from './piece-store.ts';
import type { PieceStoreOptions } from './piece-store-types.ts';
import type { ResumeFiles, ResumeSnapshot } from './resume.ts';

/**
 * The store starts with the pieces that can be trusted without hashing. The `unverified` pieces may also be
 * on disk; pass them to `verify`.
 */
export async function openPieceStore(
  components: { host: Host; resume: ResumeFiles | undefined },
  options: PieceStoreOptions,
): Promise<{ store: PieceStore; unverified: number[]; snapshot: ResumeSnapshot | undefined }> {
  const { host, resume } = components;
  const { info, contentRoot, readOnly } = options;
  const snapshot = await resume?.load();
  const have = snapshot && Bitfield.from(snapshot.have, info.pieceCount);
  const isUsable = have !== undefined && snapshot?.identities.length === info.files.length;
  const places = placeFiles(info);
  const { links } = info;
  const content = await host.payload.openContent({ root: contentRoot, files: info.files, links, readOnly });
  const recorded = isUsable ? recordedFiles(have, snapshot) : undefined;
  const files = await statFiles(host, contentRoot, places);
  const found = knownPieces(places, files, info, recorded);
  // True if the previous run was killed after the last piece but before the final check.
  const isUnchecked = found.known.length === info.pieceCount && snapshot?.isVerified === false;
  const isDoubtful = isUnchecked || snapshot?.hasDiskFailed === true;
  const { known, unverified } = isDoubtful
    ? { known: [], unverified: [...found.known, ...found.unverified].sort((a, b) => a - b) }
    : found;
  const root = await host.files.stat(contentRoot);
  const store = new PieceStore({ host, content, resume }, options, {
    places,
    files,
    recorded,
    hashed: new Set([...known, ...unverified]),
    trusted: new Set(known),
    rootInode: root && inodeOf(root.identity),
  });
  for (const index of known) store.have.set(index);
  return { store, unverified, snapshot };
}
