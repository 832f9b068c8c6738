/** The work of `skep share`. */
import { existsSync, statSync } from 'node:fs';
import {
  type ApiClient,
  isTorrentPeer,
  type NodeView,
  type TorrentHolding,
  type TorrentSource,
  type TorrentView,
} from '@skep/contract';
import { toBase64 } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { encodeMetainfo, formatMagnet } from '@skep/p2p-core/metainfo';
import { apiClient } from '../../api/client.ts';
import { uploadFile } from '../../api/upload.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient, notFoundError, usageError } from '../../basics/failure.ts';
import { type Board, createBoard } from '../../basics/terminal/board.ts';
import { formatBytes, printable } from '../../basics/terminal/format.ts';
import { type ClusterFlags, connectToCluster, isOwnApi } from '../daemon/connect.ts';
import { noteWarnings, readTorrentSource } from '../torrent/torrent-source.ts';
import { requireContent } from './content.ts';
import { downloadRows, holdingOf, progressSummary, torrentErrorOf } from './downloads.ts';

export interface ShareFlags extends ClusterFlags {
  /** Milliseconds. */
  readonly timeout: number;
}

interface Sharing extends Context {
  readonly api: ApiClient;
  readonly cluster: string;
  readonly board: Board;
}

const POLL_MS = 200;

/** Imports content into a cluster, and waits until every peer has a verified copy. */
export async function share(context: Context, content: string, flags: ShareFlags): Promise<void> {
  const { host, output, interrupts } = context;
  const { api, url, token, cluster } = await connectToCluster(context, flags);
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const sharing = { ...context, api, cluster, board };
  const params = { cluster };
  await peersOf(sharing);
  const before = await api.listTorrents({ params });
  const body = await sourceOf(sharing, content, isOwnApi(context, url));
  if (body.kind === 'path' || body.kind === 'upload') output.note(`Hashing ${printable(content)}`);
  const torrent = await api.importTorrent({ params, body, timeoutMs: Infinity });
  const { infoHash, magnet, warnings = [] } = torrent;
  noteWarnings(output, warnings);
  const peers = await awaitCopies(sharing, torrent, flags.timeout)
    .finally(() => board.settle())
    .catch(async (error) => {
      if (interrupts.signal.aborted && !before.some((known) => known.infoHash === infoHash)) {
        await apiClient(host, url, token, interrupts.hurry).removeTorrent({ params: { cluster, infoHash } });
        output.note(`skep: Removed ${printable(torrent.name)} from ${cluster}.`);
      }
      throw error;
    });
  const { name = torrent.name, lengthBytes, sha256 } = holdingOf(peers[0]!, infoHash)!;
  const copies = peers.map((peer) => ({
    node: peer.slot,
    machine: peer.machine,
    path: holdingOf(peer, infoHash)!.path,
  }));
  output.result({ ok: true, cluster, name, infoHash, magnet, lengthBytes, sha256, copies, warnings });
  output.line(printable(magnet));
  const [count, size] = [copies.length, formatBytes(lengthBytes)];
  output.line(
    printable(
      count === 1
        ? `1 copy of ${name} is verified (${size}):`
        : `${count} copies of ${name} are verified (${size} each):`,
    ),
  );
  // The machine of a local process is its pid. Any other machine has a disk of its own.
  for (const { node, machine = '', path } of copies)
    output.line(printable(`${node}  ${/^\d*$/.test(machine) ? '' : `${machine}:`}${path}`));
}

/** Uploads a file if the control API cannot read this computer's disk. */
async function sourceOf(
  { host, interrupts, api, board }: Sharing,
  content: string,
  isLocal: boolean,
): Promise<TorrentSource> {
  const isLink = !existsSync(content) && /magnet:|^\w+:\/\/|^[0-9a-f]{40,64}$/i.test(content);
  if (isLink || (/\.torrent$/i.test(content) && statSync(requireContent(content)).isFile())) {
    const source = await readTorrentSource(host, content, { signal: interrupts.signal });
    return source.kind === 'magnet'
      ? { kind: 'magnet', magnet: formatMagnet(source.magnet) }
      : { kind: 'metainfo', metainfo: toBase64(encodeMetainfo(source.metainfo)) };
  }
  const path = requireContent(content);
  if (isLocal) return { kind: 'path', path };
  const stat = statSync(path);
  if (!stat.isFile())
    throw usageError(
      `This control API accepts only single files. Pack ${content} with \`tar\`, and share the archive.`,
    );
  if (stat.size === 0) throw usageError(`${content} is empty; there is nothing to share.`);
  return uploadFile(host, api, path, (bytes) =>
    board.show([{ label: 'upload', fraction: bytes / stat.size, detail: formatBytes(bytes) }]),
  ).finally(() => board.settle());
}

/** Lists the peers that will get a copy. Rejects with `CliError` if there are none. */
async function peersOf({ api, cluster }: Sharing): Promise<NodeView[]> {
  const nodes = await api.listNodes({ params: { cluster } });
  const peers = nodes.filter(
    ({ slot, held, moving }) => isTorrentPeer(slot) && !held && moving !== 'leaving',
  );
  if (peers.length === 0) throw notFoundError(`${cluster} has no peers. Add one with \`skep nodes add\`.`);
  return peers;
}

/** Resolves with the peers when each has checked all pieces since this import, and has read the same SHA-256. */
async function awaitCopies(
  sharing: Sharing,
  { infoHash, settings, importId = 0 }: TorrentView,
  timeoutMs: number,
): Promise<NodeView[]> {
  const {
    host: { clock },
    interrupts,
    board,
  } = sharing;
  const failed = (message: string) => new CliError('share-failed', exitCodes.failed, message);
  if (settings?.stopped)
    throw failed('The cluster has this torrent, but it is stopped. Resume it in the dashboard.');
  const withoutOldDigest = (holding: TorrentHolding) =>
    (holding.importId ?? 0) < importId ? { ...holding, sha256: undefined } : holding;
  let peers: NodeView[] = [];
  let last = { progress: '', atMs: 0 };
  for (; ; await sleep(clock, POLL_MS, interrupts.signal)) {
    peers = await peersOf(sharing).catch((error) =>
      isTransient(error) && peers.length > 0 ? peers : Promise.reject(error),
    );
    const slots = peers.map(({ slot }) => slot);
    // The last report of a dead or silent peer says nothing about its disk now.
    const living = peers.map((peer) => ({
      ...peer,
      torrents: peer.state === 'serving' && !peer.silent ? peer.torrents.map(withoutOldDigest) : [],
    }));
    const holdings = living.map((peer) => holdingOf(peer, infoHash));
    const digests = new Set(holdings.flatMap((holding) => holding?.sha256 ?? []));
    const [sha256 = ''] = digests;
    if (digests.size > 1)
      throw failed('The copies differ from each other. Check the disks with `skep nodes test`.');
    board.show(downloadRows(living, slots, infoHash, sha256));
    const waiting = slots.filter((_, at) => {
      const holding = holdings[at];
      return holding?.sha256 === undefined || holding.haveBytes < holding.lengthBytes;
    });
    if (waiting.length === 0) return peers;
    const error = torrentErrorOf(living, infoHash);
    if (error !== undefined)
      throw failed(`${error} The peer keeps trying. Run this command again to wait for it.`);
    const progress = holdings.map((holding) => `${holding?.haveBytes} ${holding?.sha256}`).join();
    if (progress !== last.progress) last = { progress, atMs: clock.now() };
    if (clock.now() - last.atMs < timeoutMs) continue;
    throw new CliError(
      'timeout',
      exitCodes.timeout,
      `No progress for ${timeoutMs / 1_000} s: ${progressSummary(living, waiting.slice(0, 5), infoHash)}. Check \`skep nodes\`, and that ` +
        'the content is unchanged or has a seed. The peers keep trying; run this command again to wait for them.',
    );
  }
}
