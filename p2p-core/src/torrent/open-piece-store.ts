/** Opens a torrent's piece store from its resume state. */
import type { Host } from '../host/host.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import { Bitfield } from './bitfield.ts';
import { statFiles } from './disk-scan.ts';
import { placeFiles } from './file-places.ts';
import { FOREIGN, inodeOf, knownPieces, recordedFiles } from './known-pieces.ts';
import { PieceStore } from './piece-store.ts';
import type { FoundPieces, PieceStoreOptions } from './piece-store-types.ts';
import type { ResumeFiles, ResumeSnapshot } from './resume.ts';
import { selectFiles } from './selection.ts';
import { StoredPieces } from './stored-pieces.ts';

/**
 * The store starts with the pieces that can be trusted without hashing. The `unverified` pieces may also be
 * on disk; pass them to `verify`. Rejects with TorrentError if no file is selected.
 */
export async function openPieceStore(
  components: { host: Host; resume: ResumeFiles | undefined },
  options: PieceStoreOptions,
): Promise<{ store: PieceStore; unverified: number[]; snapshot: ResumeSnapshot | undefined }> {
  const { host, resume } = components;
  const { contentRoot, readOnly } = options;
  const { info, files: selected, wanted } = selectFiles(options.info, options.select);
  const snapshot = await resume?.load();
  const saved = snapshot && Bitfield.from(snapshot.have, info.pieceCount);
  const identities = snapshot && identitiesFor(info, options.info, snapshot);
  const places = placeFiles(info);
  const { links } = info;
  const content = await host.payload.openContent({ root: contentRoot, files: info.files, links, readOnly });
  const recorded = saved && identities && recordedFiles(saved, { ...snapshot, identities });
  const files = await statFiles(host, contentRoot, places);
  const found = knownPieces(places, files, info, recorded);
  const [trusted, others] = [
    found.known.filter(wanted.has, wanted),
    found.unverified.filter(wanted.has, wanted),
  ];
  // True if the previous run was killed after the last piece but before the final check.
  const isUnchecked = trusted.length === wanted.count && snapshot?.isVerified === false;
  const isDoubtful = isUnchecked || snapshot?.hasDiskFailed === true;
  const known = isDoubtful ? [] : trusted;
  const unverified = isDoubtful ? [...trusted, ...others].sort((a, b) => a - b) : others;
  const root = await host.files.stat(contentRoot);
  const store = new PieceStore(
    { host, content, resume },
    { ...options, info },
    {
      have: new StoredPieces({ ...info, files: selected }, wanted),
      places,
      files,
      recorded,
      hashed: new Set([...known, ...unverified]),
      trusted: new Set(known),
      rootInode: root && inodeOf(root.identity),
      toRecord: recorderFor(info, options.info, snapshot),
    },
  );
  for (const index of known) store.have.set(index);
  return { store, unverified, snapshot };
}

const pathsOf = ({ files }: TorrentInfo) => files.map(({ path }) => path);

/** Returns the saved identities of the files in `layout`. The earlier run may have selected other files. */
function identitiesFor(layout: TorrentInfo, whole: TorrentInfo, { identities, paths }: ResumeSnapshot) {
  if (identities.length !== (paths ?? whole.files).length) return undefined;
  if (paths === undefined && layout === whole) return identities;
  const byPath = new Map((paths ?? pathsOf(whole)).map((path, at) => [path, identities[at]!]));
  return pathsOf(layout).map((path) => byPath.get(path) ?? FOREIGN);
}

/**
 * Keeps the records of files that an earlier run selected, so that a later run still knows them as Skep's own.
 * Their pieces are not saved, so the records must count as changed.
 */
function recorderFor(
  layout: TorrentInfo,
  whole: TorrentInfo,
  snapshot: ResumeSnapshot | undefined,
): FoundPieces['toRecord'] {
  if (layout === whole && snapshot?.paths === undefined) return (identities) => ({ identities });
  const current = new Set(pathsOf(layout));
  const others = (snapshot?.paths ?? pathsOf(whole)).flatMap((path, at) => {
    const identity = snapshot?.identities[at] ?? '';
    return identity.includes(':') && !current.has(path)
      ? [{ path, identity: `${inodeOf(identity)}:skipped` }]
      : [];
  });
  const paths = [...pathsOf(layout), ...others.map(({ path }) => path)];
  return (identities) => ({ paths, identities: [...identities, ...others.map(({ identity }) => identity)] });
}
