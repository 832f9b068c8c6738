/** All cases, in the order of the results. The others run only if the first one passes. */
import type { Case } from '../case.ts';
import { badPeerAbsurdIndex } from './bad-peer/absurd-index.ts';
import { badPeerAbsurdLength } from './bad-peer/absurd-length.ts';
import { badPeerCorruptPiece } from './bad-peer/corrupt-piece.ts';
import { badPeerCorruptRecovery } from './bad-peer/corrupt-recovery.ts';
import { badPeerDisconnect } from './bad-peer/disconnect.ts';
import { badPeerSlow } from './bad-peer/slow.ts';
import { downloadBlockSize } from './download/block-size.ts';
import { downloadShortLastBlock } from './download/short-last-block.ts';
import { downloadSingleFile } from './download/single-file.ts';
import { downloadWholeLastPiece } from './download/whole-last-piece.ts';
import { magnetDownload } from './magnet/download.ts';
import { magnetLargeMetadata } from './magnet/large-metadata.ts';
import { magnetWrongMetadata } from './magnet/wrong-metadata.ts';
import { pathAbsolute } from './path/absolute.ts';
import { pathName } from './path/name.ts';
import { pathParentFolder } from './path/parent-folder.ts';
import { peerChoke } from './peer/choke.ts';
import { peerHave } from './peer/have.ts';
import { peerJoinedMessages } from './peer/joined-messages.ts';
import { peerJoinedUnchoke } from './peer/joined-unchoke.ts';
import { peerKeepAlive } from './peer/keep-alive.ts';
import { peerSplitMessages } from './peer/split-messages.ts';
import { peerWrongInfohash } from './peer/wrong-infohash.ts';
import { resumeAfterKill } from './resume/after-kill.ts';
import { resumeDamagedFile } from './resume/damaged-file.ts';
import { seedBadRequest } from './seed/bad-request.ts';
import { seedBitfield } from './seed/bitfield.ts';
import { seedCounters } from './seed/counters.ts';
import { seedUpload } from './seed/upload.ts';
import { torrentDeepNesting } from './torrent/deep-nesting.ts';
import { torrentEmptyFile } from './torrent/empty-file.ts';
import { torrentMultipleFiles } from './torrent/multiple-files.ts';
import { torrentTooFewHashes } from './torrent/too-few-hashes.ts';
import { torrentUnknownKeys } from './torrent/unknown-keys.ts';
import { torrentUnsortedKeys } from './torrent/unsorted-keys.ts';
import { torrentUtf8Name } from './torrent/utf8-name.ts';
import { trackerCompactPeers } from './tracker/compact-peers.ts';
import { trackerCompleted } from './tracker/completed.ts';
import { trackerDictionaryPeers } from './tracker/dictionary-peers.ts';
import { trackerEscaping } from './tracker/escaping.ts';
import { trackerFields } from './tracker/fields.ts';
import { trackerNextTier } from './tracker/next-tier.ts';
import { trackerQueryInUrl } from './tracker/query-in-url.ts';
import { trackerStarted } from './tracker/started.ts';
import { trackerStopped } from './tracker/stopped.ts';
import { trackerUdp } from './tracker/udp.ts';
import { webSeedCorrupt } from './web-seed/corrupt.ts';
import { webSeedFinalSlash } from './web-seed/final-slash.ts';
import { webSeedMultipleFiles } from './web-seed/multiple-files.ts';
import { webSeedSingleFile } from './web-seed/single-file.ts';

export const cases: readonly Case[] = [
  downloadSingleFile,
  downloadShortLastBlock,
  downloadWholeLastPiece,
  downloadBlockSize,
  torrentMultipleFiles,
  torrentEmptyFile,
  torrentUnknownKeys,
  torrentUnsortedKeys,
  torrentUtf8Name,
  torrentTooFewHashes,
  torrentDeepNesting,
  pathParentFolder,
  pathAbsolute,
  pathName,
  trackerFields,
  trackerEscaping,
  trackerQueryInUrl,
  trackerDictionaryPeers,
  trackerCompactPeers,
  trackerNextTier,
  trackerUdp,
  trackerStarted,
  trackerCompleted,
  trackerStopped,
  peerWrongInfohash,
  peerSplitMessages,
  peerJoinedMessages,
  peerJoinedUnchoke,
  peerKeepAlive,
  peerHave,
  peerChoke,
  badPeerCorruptPiece,
  badPeerCorruptRecovery,
  badPeerSlow,
  badPeerDisconnect,
  badPeerAbsurdLength,
  badPeerAbsurdIndex,
  resumeAfterKill,
  resumeDamagedFile,
  seedUpload,
  seedBitfield,
  seedBadRequest,
  seedCounters,
  magnetDownload,
  magnetLargeMetadata,
  magnetWrongMetadata,
  webSeedSingleFile,
  webSeedFinalSlash,
  webSeedMultipleFiles,
  webSeedCorrupt,
];
