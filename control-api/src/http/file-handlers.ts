/** The handlers for uploads, imports, copies, file downloads and the seedbox. */
import { type FileList, type fileEndpoints, hasGroupWith, type TorrentSource } from '@skep/contract';
import { HostError } from '@skep/host';
import { fromBase64, toBase64, toHex } from '@skep/host/bytes';
import { encodeMetainfo } from '@skep/p2p-core/metainfo';
import { equalSecrets } from '../access/credentials.ts';
import { responseUntilAborted } from '../access/revocable.ts';
import type { Grant } from '../access/tokens.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { storeTorrent } from '../clusters/store-torrent.ts';
import { decideChangeTorrent, decideRemoveTorrent } from '../decisions/requests/torrents.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { fileResponse, offeredFiles } from '../seedbox/content.ts';
import type { Seedbox } from '../seedbox/seedbox.ts';
import { filesToShare, type ResolvedSource, resolveSource } from '../seedbox/sources.ts';
import type { CallRequest, HandlerComponents, Handlers } from './handler-types.ts';
import { reportedTorrentView, torrentView } from './views.ts';

const TICKET_MS = 3_600_000;
const MAX_LISTED_FILES = 1_000;
export const NO_STORAGE =
  'This control API cannot store files. Use the process, docker, kubernetes or aws runner.';

export function createFileHandlers(
  components: HandlerComponents,
  find: (name: string) => ClusterRecord,
  masterSecret: Uint8Array,
): Pick<Handlers, Exclude<keyof typeof fileEndpoints, 'storePack' | 'hasPack'>> {
  const { host, clusters, liveness, tokens } = components;
  const seedbox = () =>
    components.seedbox ?? refuse('This control API has no seedbox. Start one with `skep ui`.');
  const gateway = () => components.gateway ?? refuse(NO_STORAGE);
  const uploads = () => components.uploads ?? refuse(NO_STORAGE);
  const findWithoutMix = (name: string): ClusterRecord => {
    const record = find(name);
    if (!hasGroupWith(record.about.spec, 'client')) return record;
    return refuse(
      `${name} runs a mix of clients, which supports neither imports nor torrent settings. Use a cluster in which no group has a \`client\`.`,
    );
  };
  const reachable = (record: ClusterRecord): ClusterRecord => {
    const { name, shaping } = record.about;
    if (shaping !== 'kernel' || !components.launcher.abilities?.loopback) return record;
    return refuse(
      `The nodes of ${name} have a network of their own, so files cannot enter or leave it. Use the docker runner, or a cluster without kernel shaping.`,
    );
  };
  const expand = (path: string) => path.replace(/^~(?=\/|$)/, (tilde) => components.homeFolder ?? tilde);
  const withSource = async <T>(
    source: TorrentSource,
    { signal }: CallRequest,
    use: (resolved: ResolvedSource) => Promise<T>,
  ) =>
    source.kind === 'upload'
      ? uploads().take(source.upload, use)
      : use(
          await resolveSource(
            host,
            source.kind === 'path' ? { ...source, path: expand(source.path) } : source,
            signal,
          ),
        );
  /** A ticket names one file, an expiry time and the token that has asked for it, followed by their signature. */
  const ticketFor = (...claim: (string | number | undefined)[]) => {
    const signature = host.compute.hmacSha256(
      masterSecret,
      new TextEncoder().encode(`file ${claim.join('.')}`),
    );
    return [...claim, toHex(signature)].join('.');
  };
  const listFiles = async (by: Grant, from: Seedbox, infoHash: string, offset = 0): Promise<FileList> => {
    const { haveBytes, lengthBytes, message } = from.view(infoHash);
    const stored = await from.content(infoHash);
    const untilMs = Math.round(host.clock.wallTime() + TICKET_MS);
    const all = stored ? offeredFiles(stored) : [];
    const files = all
      .slice(offset, offset + MAX_LISTED_FILES)
      .map(([index, { path, length, isExecutable }]) => ({
        path,
        lengthBytes: length,
        ...(isExecutable && { isExecutable }),
        url: `/v1/files/${ticketFor(infoHash, index, untilMs, by.id)}`,
      }));
    return { progress: haveBytes / (lengthBytes || 1), error: message, fileCount: all.length, files };
  };

  return {
    async uploadPart({ params, body }) {
      return {
        lengthBytes: await uploads().store(params.upload, body.name, body.offset, fromBase64(body.data)),
      };
    },

    async listPath({ body, request }) {
      if (components.seedbox === undefined) gateway();
      const all = await filesToShare(host, expand(body.path), request.signal);
      return {
        fileCount: all.length,
        lengthBytes: all.reduce((sum, { length }) => sum + length, 0),
        files: all.slice(0, MAX_LISTED_FILES).map(({ path, length }) => ({ path, lengthBytes: length })),
      };
    },

    async importTorrent({ params, body, request }) {
      const record = reachable(findWithoutMix(params.cluster));
      if (body.kind === 'path') gateway();
      return withSource(body, request, async (source) => {
        const { metainfo, contentRoot, ...about } = source;
        const file = metainfo && toBase64(encodeMetainfo(metainfo));
        const isRepeated = record.torrents.get(about.infoHash)?.seeds.length === 0;
        const first = { seeds: [], leeches: 'all', importId: Math.floor(host.clock.wallTime()) } as const;
        const next = ({ importId = 0 }) => ({ importId: Math.max(importId + 1, first.importId) });
        // The row comes first, because the gateway deletes torrents that no cluster has.
        const row = isRepeated
          ? await clusters.transact(record, (state) => decideChangeTorrent(state, about.infoHash, next))
          : await storeTorrent(clusters, record, { ...about, metainfo: file, ...first });
        try {
          if (contentRoot !== undefined) await gateway().share(record, source, body.kind === 'upload');
        } catch (error) {
          if (!isRepeated)
            await clusters.transact(record, (state) => decideRemoveTorrent(state, row.infoHash));
          throw error;
        }
        return { ...torrentView(row), warnings: [...(metainfo?.warnings ?? [])] };
      });
    },

    async setTorrentSettings({ params, body }) {
      const record = findWithoutMix(params.cluster);
      const row = await clusters.transact(record, (state) =>
        decideChangeTorrent(state, params.infoHash, () => ({ settings: body })),
      );
      return reportedTorrentView(record, row, liveness);
    },

    async copyTorrent({ params: { cluster, infoHash }, query, caller }) {
      const record = reachable(find(cluster));
      const row = record.torrents.get(infoHash);
      if (row === undefined) throw notFound(`${cluster} has no torrent ${infoHash}`);
      const from = await gateway().copy(record, row);
      if (from === undefined) return { progress: 0, fileCount: 0, files: [] };
      const list = await listFiles(caller, from, infoHash, query.offset);
      if (list.progress === 1 || !row.settings?.stopped) return list;
      return { ...list, error: 'The torrent is stopped. Resume it to copy its files.' };
    },

    async getFile({ params: { ticket } }) {
      const [infoHash = '', index, untilMs, tokenId = ''] = ticket.split('.');
      const grant = tokens.grantWithId(tokenId);
      if (
        !equalSecrets(ticket, ticketFor(infoHash, index, untilMs, tokenId)) ||
        grant === undefined ||
        Number(untilMs) < host.clock.wallTime()
      )
        throw new ProblemError({
          code: 'forbidden',
          detail: 'This link is invalid or has expired. List the files again.',
        });
      const from = components.seedbox ?? (await gateway().seedbox());
      const stored = from.modeOf(infoHash) && (await from.content(infoHash));
      if (stored === undefined) throw notFound('The server no longer has this file. List the files again.');
      const response = await fileResponse(host, stored, Number(index)).catch((error) => {
        throw error instanceof HostError
          ? notFound(`The file has changed or is gone (${error.message}).`)
          : error;
      });
      return responseUntilAborted(response, grant.ended);
    },

    async addDownload({ body, request }) {
      const target = seedbox();
      return withSource(body, request, (source) => target.add(source, { copies: body.kind === 'upload' }));
    },
    listDownloads: async () => seedbox().list(),
    setDownloadSettings: async ({ params, body }) => seedbox().set(params.infoHash, body),
    retryDownload: async ({ params, body }) =>
      seedbox().retry(params.infoHash, { ...body, folder: body.folder && expand(body.folder) }),
    getDownloadDetail: async ({ params }) => seedbox().detail(params.infoHash),
    removeDownload: async ({ params }) => void (await seedbox().remove(params.infoHash)),
    getDownloadPieces: async ({ params }) => seedbox().pieces(params.infoHash),
    listDownloadFiles: async ({ params, caller }) => listFiles(caller, seedbox(), params.infoHash),
    getSeedboxSettings: async () => seedbox().settings,
    setSeedboxSettings: async ({ body }) =>
      seedbox().configure({
        ...body,
        folder: expand(body.folder),
        watchFolder: body.watchFolder && expand(body.watchFolder),
      }),
  };
}

function refuse(detail: string): never {
  throw new ProblemError({ code: 'files-not-possible', detail });
}

const notFound = (detail: string) => new ProblemError({ code: 'not-found', detail });
